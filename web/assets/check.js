// What may be wrong with a text before it is saved.

const isJSON = (text) => {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
};

// doubtOf returns a warning about a new value of a file, or null. A file counts as JSON by its name, or because it was JSON before.
export function doubtOf(path, before, text) {
  if (text.trim() === "") return null;
  if (/\.json$/i.test(path) || /^\s*[[{]/.test(before) && isJSON(before)) return isJSON(text) ? null : "This is not valid JSON" + lineOf(text) + ".";
  if (!/\.ya?ml$/i.test(path)) return null;
  const tab = text.split("\n").findIndex((line) => /^ *\t/.test(line));
  return tab < 0 ? null : "This is not valid YAML: line " + (tab + 1) + " is indented by a tab.";
}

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
