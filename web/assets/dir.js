// A directory of the model: the rows that are loaded, and how a change of one row affects them. This file draws nothing.
//
// Rows are as the server sends them: the type row in web/listing.go explains their fields.

import {isKeyDir} from "./paths.js";

const news = 1500; // milliseconds; a row that changes more often is not highlighted each time

// lowerBound returns the index of the first row that is not before name.
export function lowerBound(rows, name) {
  let low = 0, high = rows.length;
  while (low < high) {
    const middle = (low + high) >> 1;
    if (rows[middle].n < name) low = middle + 1;
    else high = middle;
  }
  return low;
}

const rowIn = (rows, name) => {
  const i = lowerBound(rows, name);
  return i < rows.length && rows[i].n === name ? i : -1;
};

// A Dir has the loaded entries of a directory: runs of rows, each from an offset on, with gaps between them.
export class Dir {
  constructor(path, total, parent) {
    this.path = path;
    this.parent = parent;
    this.count = total;
    this.runs = []; // {at, rows}, in order, never adjacent
    this.open = new Map(); // its open subdirectories, by name
    this.valid = true; // false: the rows may be out of date, and must be loaded again
    this.loading = false;
    this.isGone = false; // the reader was told that its rev has left the history
    this.notBefore = 0; // time of the next request at the earliest
    if (isKeyDir(path)) Object.assign(this, {count: Math.min(total, 1), valid: false}); // its row counts keys, not entries
  }

  row(i) {
    let low = 0, high = this.runs.length - 1;
    while (low <= high) {
      const middle = (low + high) >> 1;
      const run = this.runs[middle];
      if (i < run.at) high = middle - 1;
      else if (i >= run.at + run.rows.length) low = middle + 1;
      else return run.rows[i - run.at];
    }
    return null;
  }

  // runFor returns the index of the last run that begins at or before name, -1 if there is none.
  runFor(name) {
    let low = 0, high = this.runs.length;
    while (low < high) {
      const middle = (low + high) >> 1;
      if (this.runs[middle].rows[0].n <= name) low = middle + 1;
      else high = middle;
    }
    return low - 1;
  }

  // indexOf returns the offset of an entry, -1 if it is not loaded.
  indexOf(name) {
    const run = this.runs[this.runFor(name)];
    const i = run ? rowIn(run.rows, name) : -1;
    return i < 0 ? -1 : run.at + i;
  }

  shift(from, by) {
    for (let i = from; i < this.runs.length; i++) this.runs[i].at += by;
  }

  insert(row) {
    const k = this.runFor(row.n);
    const run = this.runs[k];
    const next = this.runs[k + 1];
    const i = run ? lowerBound(run.rows, row.n) : 0;
    if (run && (i < run.rows.length || !next && run.at + run.rows.length === this.count)) {
      run.rows.splice(i, 0, row);
    } else if (!run && next && next.at === 0) {
      next.rows.unshift(row);
      this.shift(1, 1);
      this.count++;
      return;
    } else if (!run && !next && this.count === 0) {
      this.runs.push({at: 0, rows: [row]});
      this.count++;
      return;
    } // otherwise it is in a gap, which grows
    this.shift(k + 1, 1);
    this.count++;
  }

  remove(name) {
    const k = this.runFor(name);
    const run = this.runs[k];
    const i = run ? rowIn(run.rows, name) : -1;
    if (i >= 0) run.rows.splice(i, 1); // otherwise it is in a gap, which shrinks
    this.shift(k + 1, -1);
    this.count--;
    this.open.delete(name);
    this.join();
  }

  // join merges runs without a gap between them.
  join() {
    const joined = [];
    for (const run of this.runs) {
      const last = joined[joined.length - 1];
      if (run.rows.length === 0) continue;
      if (last && last.at + last.rows.length === run.at) last.rows = last.rows.concat(run.rows);
      else joined.push(run);
    }
    this.runs = joined;
  }

  // place inserts loaded rows into the gaps.
  place(first, rows) {
    let fresh = null;
    for (let i = 0; i < rows.length; i++) {
      if (this.row(first + i)) {
        fresh = null;
        continue;
      }
      if (!fresh) this.runs.push(fresh = {at: first + i, rows: []});
      fresh.rows.push(rows[i]);
      if (fresh.rows.length === 1) this.runs.sort((a, b) => a.at - b.at);
    }
    this.join();
  }

  // sane reports whether the rows are in order, and not more than the directory has entries.
  sane() {
    let last = "", end = 0;
    for (const run of this.runs) {
      if (run.at < end) return false;
      for (const row of run.rows) {
        if (row.n <= last) return false;
        last = row.n;
      }
      end = run.at + run.rows.length;
    }
    return end <= this.count;
  }

  // kids returns the open subdirectories whose rows are loaded, in order, as {at, dir}.
  kids() {
    const kids = [];
    for (const [name, dir] of this.open) {
      const at = this.indexOf(name);
      if (at >= 0) kids.push({at, dir});
    }
    return kids.sort((a, b) => a.at - b.at);
  }

  // apply updates a row. It returns false if the change contradicts the model.
  apply({n, was, now}, at) {
    const i = this.indexOf(n);
    const row = i < 0 ? null : this.row(i);
    if (row && !was) return false;
    if (!now) {
      if (was) this.remove(n);
      return true;
    }
    if (!was) {
      this.insert(mark({...now}, null, at));
      return true;
    }
    if (row) {
      const old = {...row};
      for (const key of Object.keys(row)) delete row[key];
      mark(Object.assign(row, now), old, at);
      if (!row.d) this.open.delete(n);
    }
    return true;
  }
}

// mark notes when a row has changed, for the highlight.
export function mark(row, old, at) {
  row.changed = at;
  row.hot = old && at - old.changed < news ? old.hot : at;
  return row;
}
