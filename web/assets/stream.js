// The stream of frames from the server, and its state.
import {urlOf} from "./paths.js";
import {isSignedOut} from "./server.js";

const deadAfter = 30000; // milliseconds; the server sends a message every ten seconds
const againAfter = 1000; // milliseconds before a failed stream is opened again, at first
const againAtMost = 15000;
const jitter = 2000; // milliseconds by which two reports of a problem may differ about its beginning
const afterNavigation = [1000, 10000]; // milliseconds; a busy browser may begin a navigation after the first of them
const hiddenFor = 20000; // milliseconds after which a hidden page closes its connection

// A Lag measures how much longer messages are on their way than the fastest one was. The clocks of the two sides may differ.
export class Lag {
  constructor() { this.least = Infinity; }

  // of returns the seconds for a message. Both times are in milliseconds.
  of(sent, received) {
    this.least = Math.min(this.least, received - sent);
    return (received - sent - this.least) / 1000;
  }
}

// A Stream follows the tree from a rev on. State is "opening", "live", "lost", "asleep" or "refused". Cut is the time since when the node
// has had no majority, or null. Behind is the age in seconds of the messages that arrive now. Problems are those of the cluster; since is
// when a problem began, or null. Reports are those of failing clients.
export class Stream {
  constructor({cluster, rev, onFrame, onHello, onState, onReports}) {
    Object.assign(this, {cluster, rev, onFrame, onHello, onState, onReports});
    this.state = "opening";
    this.since = new Date();
    this.again = againAfter;
    this.oldest = 1;
    this.cut = null;
    this.behind = 0;
    this.problems = [];
    this.reports = {all: [], count: 0};
    document.addEventListener("visibilitychange", () => this.seen());
    addEventListener("online", () => this.wake());
    addEventListener("pagehide", () => this.close());
    addEventListener("pageshow", (e) => e.persisted && this.wake());
    // Firefox and WebKit close the connection without an event when a navigation begins, even if the page stays, as for a download.
    addEventListener("beforeunload", () => afterNavigation.forEach((delay) => setTimeout(() => this.open(), delay)));
    this.open();
  }

  become(state) {
    if (this.state === state) return;
    const wasLive = this.state === "live";
    this.state = state;
    if (wasLive || state === "live") this.since = new Date();
    this.onState();
  }

  open() {
    this.close();
    // A tab that is opened in the background gets no visibilitychange, and would keep its connection forever.
    if (document.hidden) return;
    // The rev is for the first connection. When the browser reconnects by itself, it sends the last id.
    const source = new EventSource(urlOf("/_/stream") + "?" + new URLSearchParams({cluster: this.cluster, rev: this.rev}));
    this.source = source;
    const on = (type, take) => source.addEventListener(type, (message) => {
      if (this.source !== source) return;
      this.heard();
      const content = JSON.parse(message.data);
      if (type === "hello") this.lag = new Lag();
      this.behind = this.lag.of(content.at, performance.now());
      take(content);
    });
    on("hello", (hello) => this.greet(hello));
    on("frame", (frame) => {
      if (frame.to <= this.rev) return;
      this.onFrame(frame);
      this.rev = frame.to;
      this.become("live");
    });
    on("beat", (beat) => {
      this.oldest = beat.oldest;
      this.setCut(beat);
      if (beat.reports) this.setReports(beat.reports);
      if (beat.rev !== this.rev) this.restart(); // a frame is missing
      else this.onState();
    });
    source.addEventListener("error", () => this.source === source && this.failed());
    this.heard();
  }

  setCut({cut, problems = []}) {
    this.cut = cut === undefined ? null : this.cut ?? new Date(Date.now() - 1000 * cut);
    const before = new Map(this.problems.map((p) => [p.text, p.since]));
    this.problems = problems.map((p) => {
      const since = p.forNs ? new Date(Date.now() - p.forNs / 1e6) : null, told = before.get(p.text);
      return {...p, since: told && since && Math.abs(told - since) < jitter ? told : since};
    });
  }

  setReports({all = [], count = 0} = {}) {
    if (count === 0 && this.reports.count === 0) return;
    this.reports = {all, count};
    this.onReports();
  }

  greet(hello) {
    this.setReports(hello.reports);
    this.setCut(hello);
    this.again = againAfter;
    this.oldest = hello.oldest;
    const other = hello.cluster !== this.cluster;
    if (other || hello.rev < this.rev) this.rev = hello.rev;
    this.cluster = hello.cluster;
    this.onHello(hello, other);
    if (hello.rev <= this.rev) this.become("live"); // otherwise, frames follow first
  }

  heard() {
    clearTimeout(this.watchdog);
    this.watchdog = setTimeout(() => this.restart(), deadAfter);
  }

  close() {
    clearTimeout(this.watchdog);
    clearTimeout(this.timer);
    if (this.source) this.source.close();
    this.source = null;
  }

  // failed is called when the connection is lost, and after each failed attempt to reconnect.
  async failed() {
    this.become("lost");
    if (this.source.readyState !== EventSource.CLOSED) return; // the browser reconnects
    this.close();
    this.timer = setTimeout(() => this.open(), this.again);
    this.again = Math.min(2 * this.again, againAtMost);
    if (await isSignedOut()) this.become("refused");
  }

  restart() {
    this.become("lost");
    this.open();
  }

  wake() {
    if (this.state !== "live" || !this.source) this.open();
  }

  // seen closes the connection of a hidden page, since a browser allows only a few.
  seen() {
    clearTimeout(this.sleep);
    if (!document.hidden) {
      if (!this.source) this.open();
      return;
    }
    this.sleep = setTimeout(() => {
      this.become("asleep");
      this.close();
    }, hiddenFor);
  }
}
