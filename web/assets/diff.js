// The difference between two texts, by lines.
import {dots} from "./masks.js";

const limit = 4e6; // cells of the table; longer texts are shown side by side

// diff returns lines as {kind, text}, where kind is " ", "-" or "+"; null if the texts are too long to compare.
export function diff(before, after) {
  const a = before.split("\n"), b = after.split("\n");
  let start = 0, endA = a.length, endB = b.length;
  while (start < endA && start < endB && a[start] === b[start]) start++;
  while (endA > start && endB > start && a[endA - 1] === b[endB - 1]) {
    endA--;
    endB--;
  }
  const middle = between(a.slice(start, endA), b.slice(start, endB));
  if (!middle) return null;
  const same = (text) => ({kind: " ", text});
  return [...a.slice(0, start).map(same), ...middle, ...a.slice(endA).map(same)];
}

// between compares by the longest common subsequence.
function between(a, b) {
  if ((a.length + 1) * (b.length + 1) > limit) return null;
  const width = b.length + 1;
  const table = new Uint32Array((a.length + 1) * width);
  for (let i = a.length - 1; i >= 0; i--) {
    for (let j = b.length - 1; j >= 0; j--) {
      table[i * width + j] = a[i] === b[j] ? table[(i + 1) * width + j + 1] + 1 : Math.max(table[(i + 1) * width + j], table[i * width + j + 1]);
    }
  }
  const lines = [];
  let i = 0, j = 0;
  while (i < a.length || j < b.length) {
    if (i < a.length && j < b.length && a[i] === b[j]) {
      lines.push({kind: " ", text: a[i++]});
      j++;
    } else if (i < a.length && (j >= b.length || table[(i + 1) * width + j] >= table[i * width + j + 1])) {
      lines.push({kind: "-", text: a[i++]});
    } else {
      lines.push({kind: "+", text: b[j++]});
    }
  }
  return lines;
}

const context = 3; // unchanged lines shown around each difference
const worth = 4; // fewer equal lines than that are not folded

// folded replaces long stretches of equal lines by {kind: "…", text}.
export function folded(lines) {
  const near = new Array(lines.length).fill(false);
  lines.forEach((line, i) => {
    if (line.kind === " ") return;
    for (let k = Math.max(0, i - context); k <= Math.min(lines.length - 1, i + context); k++) near[k] = true;
  });
  const out = [];
  for (let i = 0; i < lines.length; i++) {
    if (near[i]) {
      out.push(lines[i]);
      continue;
    }
    let n = 0;
    while (i + n < lines.length && !near[i + n]) n++;
    if (n < worth) {
      out.push(...lines.slice(i, i + n));
      i += n - 1;
      continue;
    }
    out.push({kind: "…", text: n + " equal lines"});
    i += n - 1;
  }
  return out;
}

// spelled names the characters of a text that look like a space, or like nothing.
export const spelled = (text) => text.replace(/[^\S \t\n]/g, (c) =>
  c === "\r" ? "‹CR›" : "‹U+" + c.charCodeAt(0).toString(16).toUpperCase().padStart(4, "0") + "›");

// wordsOf splits a line into {key, text}. In a masked line, the key of each mask is the secret behind it.
function wordsOf({t, p}, isMasked) {
  const split = (text) => (text.match(/[\p{L}\p{N}_.-]+|[^]/gu) ?? []).map((word) => ({key: word, text: word}));
  if (!isMasked || !p) return split(t);
  const [first, ...others] = p.split(dots);
  let at = first.length;
  return split(first).concat(others.flatMap((text, i) => {
    const end = i === others.length - 1 ? t.length - text.length : t.indexOf(text, at + 1), key = t.slice(at, end);
    at = end + text.length;
    return [{key, text: dots}, ...split(text)];
  }));
}

// marked returns the parts of each line of a diff, as {text, isMarked}. Where one line replaces another, it marks the
// words that differ.
export function marked(lines, isMasked) {
  const parts = lines.map(({t, p}) => [{text: isMasked ? p ?? t : t}]);
  const keys = (words) => words.map((w) => w.key + "\n").join("");
  for (const {index, 1: removed, 2: added} of lines.map(({k}) => k).join("").matchAll(/(-+)(\+*)/g)) {
    for (let n = 0; n < Math.min(removed.length, added.length); n++) {
      const i = index + n, j = i + removed.length;
      const before = wordsOf(lines[i], isMasked), after = wordsOf(lines[j], isMasked);
      const kinds = diff(keys(before), keys(after))?.map(({kind}) => kind);
      if (!kinds) continue;
      const [ofBefore, ofAfter] = ["+", "-"].map((other) => kinds.filter((kind) => kind !== other));
      parts[i] = before.map(({text}, w) => ({text, isMarked: ofBefore[w] !== " "}));
      parts[j] = after.map(({text}, w) => ({text, isMarked: ofAfter[w] !== " "}));
    }
  }
  return parts;
}
