// What may be wrong with a text before it is saved.
import {urlOf} from "./paths.js";
import {spelledLine} from "./diff.js";

const patience = 5000; // milliseconds for the server's check

const isJSON = (text) => {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
};

// doubtOf returns a warning about a new value of a file, or null. A file counts as JSON by its name, or because it was JSON before.
export async function doubtOf(path, before, text) {
  if (text.trim() === "") return null;
  if (/\.ya?ml$/i.test(path)) return askServer("YAML", path, text);
  if (/\.toml$/i.test(path)) return askServer("TOML", path, text);
  const wantsJSON = /\.json$/i.test(path) || /^\s*[[{]/.test(before) && isJSON(before);
  return wantsJSON && !isJSON(text) ? "This is not valid JSON: see line " + lineOf(text) + "." : null;
}

// askServer lets the parser of doozer import check a text: see web/syntax.go.
async function askServer(format, path, text) {
  try {
    const answer = await fetch(urlOf("/_/syntax") + "?" + new URLSearchParams({path}), {method: "POST", body: text, signal: AbortSignal.timeout(patience)});
    if (!answer.ok) return "The syntax was not checked: " + (await answer.text()).trim() + ".";
    const {mistake} = await answer.json();
    return mistake ? "This is not valid " + format + ": " + mistake + "." : null;
  } catch {
    return "The syntax was not checked: the server does not answer.";
  }
}

// needsReview reports whether the form alone may hide a change from one text to another.
export const needsReview = (before, text) => [before, text].some((t) => t.trimEnd().includes("\n")) || spelledLine(text) !== text;

// The grammar of JSON: for each state, the kinds of tokens that may follow, and the states to which they lead.
const values = {"{": "firstName", "[": "firstValue", string: "end", scalar: "end"};
const grammar = {
  value: values, firstValue: {...values, "]": "end"},
  name: {string: "colon"}, firstName: {string: "colon", "}": "end"}, colon: {":": "value"},
  "in {": {",": "name", "}": "end"}, "in [": {",": "value", "]": "end"}, done: {},
};
const tokens = /[[\]{},:]|"[^"\\\n]*(?:\\.[^"\\\n]*)*"?|[^[\]{},:" \t\r\n]+/g;

const kindOf = (token) => "[]{},:".includes(token) ? token : !isJSON(token) ? "invalid" : token[0] === '"' ? "string" : "scalar";

// mistakeIn returns the position at which a text stops being JSON. The messages of browsers often lack it.
function mistakeIn(text) {
  const open = [];
  let state = "value";
  for (const {0: token, index} of text.matchAll(tokens)) {
    state = grammar[state][kindOf(token)];
    if (!state) return index;
    if (token === "{" || token === "[") open.push("in " + token);
    if (token === "}" || token === "]") open.pop();
    if (state === "end") state = open.at(-1) ?? "done";
  }
  return text.trimEnd().length;
}

const lineOf = (text) => text.slice(0, mistakeIn(text)).split("\n").length;
