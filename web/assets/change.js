// The change of one file, as the server has compared it: see web/diff.go.
import {el} from "./dom.js";
import {bytes} from "./text.js";
import {revealed} from "./masks.js";
import {diff} from "./diff.js";

const classes = {"+": "added", "-": "removed", "…": "equal"};

const longLine = 60; // characters, from which on a change is hard to find

// withMarks returns the nodes of each line. Where one long line replaces another, as in JSON, it marks the words that differ.
function withMarks(kinds, texts) {
  const nodes = texts.map((text) => [text]), wordsOf = (text) => (text.match(/[\p{L}\p{N}_.•-]+|[^]/gu) ?? []).join("\n");
  kinds.forEach((kind, i) => {
    const isPair = kind === "-" && kinds[i + 1] === "+" && kinds[i - 1] !== "-" && kinds[i + 2] !== "+";
    const words = isPair && texts[i].length > longLine && texts[i + 1] !== "" && diff(wordsOf(texts[i]), wordsOf(texts[i + 1]));
    if (!words) return;
    const without = (other) => words.filter((w) => w.kind !== other).map((w) => w.kind === " " ? w.text : el("mark", {}, w.text));
    nodes[i] = without("+");
    nodes[i + 1] = without("-");
  });
  return nodes;
}

// diffBox shows lines. Only the secrets in them are masked, until the reader asks for them.
export function diffBox(path, lines) {
  const isMasked = !revealed.has(path) && lines.some(({p}) => p);
  const texts = withMarks(lines.map(({k}) => k), lines.map(({t, p}) => isMasked ? p ?? t : t));
  const line = ({k}, i) => el("div", {class: classes[k] ?? ""}, el("span", {class: "sign"}, k === "…" ? "" : k), ...texts[i]);
  return el("div", {class: "diff-box"}, el("div", {class: "diff"}, ...lines.map(line)),
    isMasked && el("button", {type: "button", class: "link reveal", onclick: (event) => {
      revealed.add(path);
      event.currentTarget.parentElement.replaceWith(diffBox(path, lines));
    }}, "Show the secrets"));
}

// changeBox shows the diff of a file, or why there is none.
export function changeBox({path, diff, same, before, after}) {
  if (diff) return diffBox(path, diff);
  const sizes = [before, after].filter(Boolean).map((v) => v.size);
  const isText = [before, after].every((v) => !v || !v.x && !v.c);
  let text = "Only the line feeds at the end are different.";
  if (same) text = "The same value again.";
  else if (sizes.every((size) => size === 0)) text = "Empty.";
  else if (!isText) text = "No lines to compare: " + sizes.map(bytes).join(" → ") + ".";
  return el("p", {class: "none"}, text);
}
