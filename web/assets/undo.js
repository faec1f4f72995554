// Undo: puts files back as they were. The dialog shows the difference, and the server writes exactly that.
import {el, note} from "./dom.js";
import {number, count} from "./text.js";
import {ask} from "./server.js";
import {titled, titleOf} from "./keys.js";
import {changeBox} from "./change.js";
import {askToConfirm, change} from "./edit.js";

const unfolded = 5; // differences

function item(c, i) {
  const {path, before, after, later} = c;
  const what = !after ? "will be deleted" : !before ? "comes back" : "changes back";
  return el("li", {class: "version"},
    el("div", {class: "version-top"}, el("span", {class: "path"}, ...titled(path)), el("span", {class: after ? "what" : "what del"}, what), later && el("span", {class: "what del"}, "changed again since")),
    el("details", {open: i < unfolded}, el("summary", {}, before && after ? "changes" : "value"), changeBox(c)));
}

// undo asks, and then puts a path back. when is {rev: REV}, or {command: ID} for the files of one command.
export async function undo(path, when, cluster, onDone = () => {}) {
  const preview = await ask("/_/undo", {path, ...when}).catch((e) => e);
  if (preview instanceof Error) return note("Cannot undo: " + preview.message + ".");
  const {rev, changes, files, later, plan} = preview;
  if (files === 0) return note("Nothing to undo. Locks and other files of sessions are never changed.");
  const details = [
    later > 0 && el("p", {class: "problem"}, count(later, "file has", "files have") + " changed again since this command. The undo takes that back, too."),
    el("p", {}, when.command ? "As before this command:" : "As of rev " + number(rev) + ":"), el("ol", {class: "versions"}, ...changes.map(item)),
    el("p", {class: "quiet"}, files > changes.length && "And " + count(files - changes.length, "more file", "more files") + ". ", "If one of them changes meanwhile, nothing is written."),
  ].filter(Boolean);
  askToConfirm({title: "Put " + count(files, "file", "files") + " back?", path: titleOf(path), cluster, details, label: "Undo", onConfirm: async () => {
    const failed = await change({op: "undo", path, plan, from: when.rev, command: when.command});
    note(failed ?? "Undone.");
    if (!failed) onDone();
  }});
}
