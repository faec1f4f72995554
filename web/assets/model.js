// The model of the tree: the open directories with the rows that are loaded, all as of one rev. Frames update it to later revs. A
// listing that was requested at an older rev is updated by the frames that have arrived since. This file draws nothing.
import {Dir, lowerBound, mark} from "./dir.js";
import {ask} from "./server.js";
import {parentOf, nameOf, join, isBelow, isKeyDir, namesBelow} from "./paths.js";
import {asKeyTree} from "./keys.js";

// A Model has the directories below a root.
export class Model {
  constructor({root, rev, frozen, folds, keepOpen, onChange, onGone}) {
    this.rev = rev;
    this.frozen = frozen; // stays at this rev
    this.folds = folds;
    this.keepOpen = keepOpen; // paths that were open before, and should be again
    this.onChange = onChange;
    this.onGone = onGone;
    this.root = new Dir(root, 0, null);
    this.root.valid = false;
    this.framesMeanwhile = []; // frames that have arrived during a request
    this.pendingLists = 0; // number of pending requests
    this.totals = new Map(); // cached number of rows by directory
    this.sorted = new Map(); // cached results of kids
  }

  changed() {
    this.totals.clear();
    this.sorted.clear();
    this.onChange();
  }

  each(visit, dir = this.root) {
    visit(dir);
    for (const kid of dir.open.values()) this.each(visit, kid);
  }

  // find returns the Dir of a path if it is open.
  find(path) {
    if (path === this.root.path) return this.root;
    if (!isBelow(path, this.root.path)) return null;
    let dir = this.root;
    for (const name of namesBelow(this.root.path, path)) {
      dir = dir.open.get(name);
      if (!dir) return null;
    }
    return dir;
  }

  // Rows, counted through all open directories.

  total(dir = this.root) {
    let total = this.totals.get(dir);
    if (total === undefined) {
      total = this.kids(dir).reduce((sum, kid) => sum + this.total(kid.dir), dir.count);
      this.totals.set(dir, total);
    }
    return total;
  }

  kids(dir) {
    let kids = this.sorted.get(dir);
    if (!kids) this.sorted.set(dir, kids = dir.kids());
    return kids;
  }

  // at returns a row: {dir, i, row, depth}. row is null while it is not loaded.
  at(k, dir = this.root, depth = 0) {
    let done = 0;
    for (const kid of this.kids(dir)) {
      const own = kid.at - done + 1;
      if (k < own) break;
      k -= own;
      done = kid.at + 1;
      const total = this.total(kid.dir);
      if (k < total) return this.at(k, kid.dir, depth + 1);
      k -= total;
    }
    return {dir, i: done + k, row: dir.row(done + k), depth};
  }

  // placeOf returns the number of the row of a path, -1 if it has none.
  placeOf(path) {
    if (path === this.root.path) return -1;
    const dir = this.find(parentOf(path));
    const i = dir ? dir.indexOf(nameOf(path)) : -1;
    if (i < 0) return -1;
    const above = dir === this.root ? 0 : this.placeOf(dir.path) + 1;
    if (dir !== this.root && above === 0) return -1;
    return this.kids(dir).reduce((sum, kid) => kid.at < i ? sum + this.total(kid.dir) : sum, above + i);
  }

  // Folding.

  unfold(dir, row) {
    if (!row.d || dir.open.has(row.n)) return;
    dir.open.set(row.n, new Dir(join(dir.path, row.n), row.k || 0, dir));
    this.changed();
  }

  fold(dir, name) {
    dir.open.delete(name);
    this.changed();
  }

  // unfoldKnown opens the directories that the reader left open.
  unfoldKnown(dir, rows) {
    for (const row of rows) {
      const path = join(dir.path, row.n);
      if (row.d && (this.folds.isOpen(path) || this.keepOpen.has(path) && !this.folds.isClosed(path)) && !dir.open.has(row.n)) dir.open.set(row.n, new Dir(path, row.k || 0, dir));
    }
  }

  // Loading.

  // take inserts a listing that was made at rev.
  take(list) {
    const dir = this.find(list.dir);
    if (!dir) return;
    const missed = this.frozen ? [] : this.framesMeanwhile.filter((f) => f.to > list.rev);
    const page = {first: list.first, count: list.count, rows: list.rows, fits: true};
    for (const frame of missed) applyToPage(page, list, frame);
    if (!dir.valid) {
      dir.runs = [];
      dir.count = page.count;
    }
    dir.valid = page.fits && page.count === dir.count;
    dir.place(page.first, page.rows);
    if (!dir.sane()) {
      dir.runs = [];
      dir.valid = false;
    }
    for (const name of dir.open.keys()) {
      const i = dir.indexOf(name);
      if (i >= 0 && !dir.row(i).d) dir.open.delete(name);
    }
    for (const kid of dir.kids()) if (!isKeyDir(kid.dir.path) && kid.dir.count !== (dir.row(kid.at).k || 0)) kid.dir.valid = false;
    this.unfoldKnown(dir, page.rows);
    if (!dir.valid) this.pause(dir, 150); // it changes faster than it loads
    this.changed();
  }

  // reach opens the directories on the way to a path, and returns the number of its row, or -1.
  async reach(path) {
    for (let dir = this.root; dir;) {
      if (!isBelow(path, dir.path)) return -1;
      const [name] = namesBelow(dir.path, path);
      if (!dir.valid || dir.indexOf(name) < 0) await this.load(dir, 0, name);
      const i = dir.indexOf(name);
      if (i < 0) return -1;
      if (join(dir.path, name) === path) return this.placeOf(path);
      this.unfold(dir, dir.row(i));
      dir = dir.open.get(name);
    }
    return -1;
  }

  pause(dir, milliseconds) {
    dir.notBefore = Date.now() + milliseconds;
    setTimeout(() => this.changed(), milliseconds + 1);
  }

  // want requests the missing rows of a directory between two offsets.
  async want(dir, from, to) {
    if (dir.loading || Date.now() < dir.notBefore) return;
    let first = from;
    if (dir.valid) {
      while (first <= to && dir.row(first)) first++;
      if (first > to) return;
    }
    // Also request some missing rows before them, for scrolling up.
    for (let back = 0; back < 50 && first > 0 && !(dir.valid && dir.row(first - 1)); back++) first--;
    await this.load(dir, first);
  }

  // load requests rows: from an offset on, or around a name.
  async load(dir, first, near = null) {
    dir.loading = true;
    this.pendingLists++;
    try {
      const rev = this.rev;
      const query = {dir: dir.path, ...near === null ? {first} : {near}, rev, sessions: 1, keys: 1, time: 1};
      if (!this.frozen) query.live = 1;
      const list = await ask("/_/list", query).catch((e) => {
        if (e.status !== 403) throw e;
        dir.denial = e.message; // Back can lead to a directory that the reader may no longer read
        return {rev, dir: dir.path, count: 0, first: 0, rows: []};
      });
      if (list.rev !== rev) dir.valid = false; // the rev has left history meanwhile: start again
      dir.loading = false;
      this.take(list);
    } catch (e) {
      if (this.frozen && e.status === 410) this.lose(dir, e.message);
      this.pause(dir, 1000);
    } finally {
      dir.loading = false;
      if (--this.pendingLists === 0) this.framesMeanwhile = [];
    }
  }

  // lose tells the reader once that a directory has left the history. /ctl leaves it first, while the rest of the tree is right.
  lose(dir, why) {
    if (dir.path === "/ctl" && dir !== this.root) {
      this.fold(this.root, "ctl");
      this.onGone("/ctl is no longer known at this rev.");
    } else if (!dir.isGone) this.onGone("Not answered: " + why);
    dir.isGone = true;
  }

  // Frames.

  // apply updates the model by a frame.
  apply(frame) {
    frame = asKeyTree(frame);
    const at = Date.now();
    const fits = frame.from === this.rev && !frame.all;
    if (this.pendingLists > 0) this.framesMeanwhile.push(fits ? frame : {...frame, all: true});
    this.rev = frame.to;
    if (!fits) this.each((dir) => dir.valid = false);
    if (frame.allKeys) this.each((dir) => dir.valid &&= !isKeyDir(dir.path));
    for (const {d, k} of frame.dirs || []) {
      const dir = this.find(d);
      if (dir) dir.valid = false;
      this.warm(d, at);
    }
    for (const row of fits ? frame.rows || [] : []) this.applyRow(row, at);
    this.changed();
  }

  applyRow(row, at) {
    const dir = this.find(row.d);
    if (!dir) {
      if (!row.now || !row.now.d) this.warm(row.d, at);
      return;
    }
    if (!dir.valid) return; // it will be loaded again
    if (!dir.apply(row, at)) dir.valid = false;
    if (row.now && row.now.d) {
      const kid = dir.open.get(row.n);
      const i = dir.indexOf(row.n);
      if (i >= 0) {
        const r = dir.row(i);
        if (kid && row.was) r.hot = 0; // an open directory is not highlighted for its number of entries
        if (!kid && !row.was) this.unfoldKnown(dir, [r]);
      }
      if (kid && !row.was) kid.valid = false;
    } else if (!row.now && dir !== this.root) {
      this.warm(dir.path, at);
    }
  }

  // warm highlights the innermost visible directory with a change.
  warm(path, at) {
    for (; path !== this.root.path && path !== "/"; path = parentOf(path)) {
      const dir = this.find(parentOf(path));
      const i = dir ? dir.indexOf(nameOf(path)) : -1;
      if (i >= 0) {
        const row = dir.row(i);
        mark(row, {...row}, at);
        return;
      }
    }
  }
}

// applyToPage updates a part of a listing by one frame. If the result is unknown, page.fits becomes false.
function applyToPage(page, list, frame) {
  const touched = (frame.dirs || []).some(({d}) => d === list.dir) || frame.allKeys && isKeyDir(list.dir);
  if (frame.all || touched || frame.from < list.rev) page.fits = false;
  for (const {d, n, was, now} of frame.rows || []) {
    if (d !== list.dir) continue;
    page.count += (now ? 1 : 0) - (was ? 1 : 0);
    const {rows} = page;
    if (rows.length === 0 || n > rows[rows.length - 1].n) continue;
    if (n < rows[0].n) {
      page.first += (now ? 1 : 0) - (was ? 1 : 0);
      continue;
    }
    const i = lowerBound(rows, n);
    const there = rows[i].n === n;
    if (there && now) rows[i] = {...now};
    else if (there) rows.splice(i, 1);
    else if (now) rows.splice(i, 0, {...now});
  }
}
