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
  return wantsJSON && !isJSON(text) ? "This is not valid JSON" + lineOf(text) + "." : null;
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

// lineOf says where a text stops being JSON: the browser's message has a position, a line, or neither.
function lineOf(text) {
  try {
    JSON.parse(text);
  } catch ({message}) {
    const at = /position (\d+)/.exec(message);
    if (at) return ": see line " + text.slice(0, at[1]).split("\n").length;
    const line = / at (line \d+) column /.exec(message);
    if (line) return ": see " + line[1];
  }
  return "";
}
