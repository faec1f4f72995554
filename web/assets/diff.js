// The difference between two texts, by lines.
import {dots} from "./masks.js";

export const limit = 4000; // lines that are removed or added

// diff returns lines as {kind, text}, where kind is " ", "-" or "+"; null if the texts differ too much.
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

// between finds the fewest lines to remove and to add, by the algorithm of Myers. rounds[edits][added] is how many lines
// of a can be passed with that many edits, of which so many add a line.
function between(a, b) {
  if (a.length === 0 || b.length === 0) return [...a.map((text) => ({kind: "-", text})), ...b.map((text) => ({kind: "+", text}))];
  const rounds = [];
  for (let edits = 0; edits <= limit; edits++) {
    rounds.push(new Int32Array(edits + 1));
    for (let added = 0; added <= edits; added++) {
      const shift = 2 * added - edits; // from a line of a to that of b
      let i = lastEdit(rounds[edits - 1], added).end;
      while (i < a.length && a[i] === b[i + shift]) i++;
      rounds[edits][added] = i;
      if (i >= a.length && i + shift >= b.length) return traceBack(a, b, rounds, added);
    }
  }
  return null;
}

// lastEdit returns the kind of the edit that leads farthest from the round before, and the offset in a after it.
function lastEdit(before, added) {
  if (!before) return {kind: null, end: 0};
  const adds = added === before.length || added > 0 && before[added - 1] > before[added];
  return adds ? {kind: "+", end: before[added - 1]} : {kind: "-", end: before[added] + 1};
}

function traceBack(a, b, rounds, added) {
  const lines = [];
  for (let edits = rounds.length - 1; edits >= 0; edits--) {
    const {kind, end} = lastEdit(rounds[edits - 1], added);
    for (let i = rounds[edits][added] - 1; i >= end; i--) lines.push({kind: " ", text: a[i]});
    if (kind) lines.push({kind, text: kind === "-" ? a[end - 1] : b[end - 1 + 2 * added - edits]});
    if (kind === "+") added--;
  }
  return lines.reverse();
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

// invisible matches the characters that look like a space, or like nothing.
const invisible = /(?![ \t\n])[\s\p{Cc}\p{Cf}\p{Default_Ignorable_Code_Point}]/gu;

const nameOf = (c) => c === "\r" ? "‹CR›" : "‹U+" + c.codePointAt(0).toString(16).toUpperCase().padStart(4, "0") + "›";

// spelled names these characters in a text.
export const spelled = (text) => text.replace(invisible, nameOf);

// spelledLine is spelled for a whole line. It keeps the end of a CRLF, and what shapes an emoji or a word that is not Latin.
export const spelledLine = (text) => text.replace(invisible, (c, at) =>
  c === "\r" || /[\u200c\u200d\ufe0f]/.test(c) && text[at - 1] > "\u024f" ? c : nameOf(c));

// piecesOf splits a text t at the masks of its redacted form p. Each piece is {text}, and a mask also has the secret behind it.
export function piecesOf({t, p}) {
  const [first, ...others] = p.split(dots);
  let at = first.length;
  return [{text: first}, ...others.flatMap((text, i) => {
    const end = i === others.length - 1 ? t.length - text.length : t.indexOf(text, at + 1), secret = t.slice(at, end);
    at = end + text.length;
    return [{text: dots, secret}, {text}];
  })];
}

// wordsOf splits a line into {key, text}. In a masked line, the key of each mask is the secret behind it.
function wordsOf({t, p}, isMasked) {
  const split = (text) => (text.match(/[\p{L}\p{N}_.-]+|[^]/gu) ?? []).map((word) => ({key: word, text: word}));
  if (!isMasked || !p) return split(t);
  return piecesOf({t, p}).flatMap(({text, secret}) => secret === undefined ? split(text) : [{key: secret, text}]);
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
