// Undo: puts a file or a directory back as it was. The dialog shows the difference, and the server writes exactly that.
import {el, note} from "./dom.js";
import {number, count, timeOf} from "./text.js";
import {ask} from "./server.js";
import {titled, titleOf} from "./keys.js";
import {covered, hasSecrets} from "./masks.js";
import {valueBox} from "./value.js";
import {difference} from "./versions.js";
import {askToConfirm, change} from "./edit.js";

const unfolded = 5; // differences

const boxes = {box: (_, v) => valueBox(v, {each: 8, whole: true})};

function item({path, secret, before, after}, i) {
  const what = !after ? "will be deleted" : !before ? "comes back" : "changes back";
  return el("li", {class: "version"},
    el("div", {class: "version-top"}, el("span", {class: "path"}, ...titled(path)), el("span", {class: after ? "what" : "what del"}, what)),
    el("details", {open: i < unfolded}, el("summary", {}, before && after ? "changes" : "value"),
      covered(path, secret || hasSecrets(before, after), () => difference(boxes, after ?? before, after && before))));
}

// undo asks, and then puts a path back. when is {since: TIME} or {rev: REV}.
export async function undo(path, when, cluster, onDone = () => {}) {
  const preview = await ask("/_/undo", {path, ...when}).catch((e) => e);
  if (preview instanceof Error) return note("Cannot undo: " + preview.message + ".");
  const {rev, since, changes, plan} = preview;
  if (changes.length === 0) return note("Nothing to undo. Locks and other files of sessions are never changed.");
  const details = [
    el("p", {}, "As of " + (since ? timeOf(since) + ", " : "") + "rev " + number(rev) + ":"), el("ol", {class: "versions"}, ...changes.map(item)),
    el("p", {class: "quiet"}, "If one of them changes meanwhile, nothing is written."),
  ];
  askToConfirm({title: "Put " + count(changes.length, "file", "files") + " back?", path: titleOf(path), cluster, details, label: "Undo", onConfirm: async () => {
    const failed = await change({op: "undo", path, plan, since: when.since, from: when.rev});
    note(failed ?? "Undone.");
    if (!failed) onDone();
  }});
}
