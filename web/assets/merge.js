// Merging the changes that two people have made to the same text.
import {diff} from "./diff.js";

// changesOf returns what after changes in before, each as the lines that replace those between two offsets; null if the texts differ too much.
function changesOf(before, after) {
  const lines = diff(before, after);
  if (!lines) return null;
  const changes = [];
  let at = 0, open = null;
  for (const {kind, text} of lines) {
    if (kind === " ") {
      at++;
      open = null;
      continue;
    }
    if (!open) changes.push(open = {from: at, to: at, lines: []});
    if (kind === "-") open.to = ++at;
    else open.lines.push(text);
  }
  return changes;
}

const overlap = (a, b) => a.from === b.from || a.from < b.to && b.from < a.to;
const equal = (a, b) => a.from === b.from && a.to === b.to && a.lines.join("\n") === b.lines.join("\n");

// merge returns base with both changes, and how many of theirs it leaves out because mine are at the same lines. It returns null if the
// texts differ too much.
export function merge(base, mine, theirs) {
  const own = changesOf(base, mine), others = changesOf(base, theirs);
  if (!own || !others) return null;
  const kept = others.filter((b) => !own.some((a) => overlap(a, b)));
  const lost = others.filter((b) => own.some((a) => overlap(a, b)) && !own.some((a) => equal(a, b)));
  const lines = base.split("\n"), merged = [];
  let at = 0;
  for (const {from, to, lines: fresh} of [...own, ...kept].sort((a, b) => a.from - b.from)) {
    merged.push(...lines.slice(at, from), ...fresh);
    at = to;
  }
  return {text: [...merged, ...lines.slice(at)].join("\n"), lost: lost.length};
}
