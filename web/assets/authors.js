// The authors of the files in sight whose changes only the journal has: see web/authors.go.
import {ask} from "./server.js";

const restFor = 300; // milliseconds before a request, so that scrolling asks for little
const atOnce = 40; // paths in a request
const longest = 6000; // characters of these paths; proxies limit a URL
const kept = 5000; // answers

export class Authors {
  constructor(rev, onKnown) {
    Object.assign(this, {rev, onKnown});
    this.known = new Map(); // by keyOf; "" if the server does not know
    this.wanted = [];
  }

  // of returns the author of a row, or undefined if nobody has asked yet.
  of(path, row) { return row.u ?? this.known.get(keyOf(path, row.r)); }

  // want replaces the files to ask for: a list of {path, rev}.
  want(files) {
    this.wanted = files;
    if (files.length > 0 && !this.timer) this.timer = setTimeout(() => this.load(), restFor);
  }

  async load() {
    let room = longest;
    const files = this.wanted.slice(0, atOnce).filter(({path}, i) => (room -= 3 * path.length) > 0 || i === 0), rev = this.rev();
    const query = [...files.map(({path}) => ["path", path]), ...rev === null ? [] : [["rev", rev]]];
    const found = files.length === 0 ? [] : await ask("/_/authors", query).catch(() => files);
    if (this.known.size > kept) this.known.clear();
    found.forEach(({rev, author = ""}, i) => this.known.set(keyOf(files[i].path, files[i].rev), rev === files[i].rev ? author : ""));
    this.timer = 0;
    this.onKnown();
  }
}

const keyOf = (path, rev) => rev + " " + path;
