// Numbers, sizes, times and command lines as text.

const grouped = new Intl.NumberFormat("en");
export const number = (n) => grouped.format(n);
export const count = (n, one, many) => number(n) + " " + (n === 1 ? one : many);
export const capitalized = (text) => text[0].toUpperCase() + text.slice(1);

export function bytes(n) {
  if (n < 1000) return n + " B";
  for (const unit of ["kB", "MB", "GB"]) {
    n /= 1000;
    if (n < 999.5) return (n < 9.95 ? n.toFixed(1) : Math.round(n)) + " " + unit;
  }
  return Math.round(n) + " GB";
}

export const clock = (date) => date.toLocaleTimeString("en-GB");

// moment returns the time, with the day unless that is today.
export const moment = (date) => (date.toDateString() === new Date().toDateString() ? "" : date.toLocaleDateString("en-GB", {day: "numeric", month: "short"}) + ", ") + clock(date);

// brief returns a time of today, a day and a time of this year, or else a date.
export function brief(date) {
  const now = new Date();
  if (date.getFullYear() !== now.getFullYear()) return date.toLocaleDateString("en-GB", {dateStyle: "medium"});
  return date.toDateString() === now.toDateString() ? clock(date) : moment(date).slice(0, -3);
}

// timeOf returns the text for a time from the server, which may be exact only to the minute.
export const timeOf = (text) => /T\d\d:\d\d:/.test(text) ? moment(new Date(text)) : "about " + moment(new Date(text)).slice(0, -3);

// localTime returns the value of an input for a time.
export const localTime = (date) => new Date(date - 60000 * date.getTimezoneOffset()).toISOString().slice(0, 19);

// age returns a number of milliseconds in its largest unit.
export function age(milliseconds, round = Math.floor) {
  const seconds = Math.max(0, milliseconds / 1000);
  const [size, unit] = [[86400, "d"], [3600, "h"], [60, "min"]].find(([size]) => seconds >= 2 * size) ?? [1, "s"];
  return round(seconds / size) + " " + unit;
}

// commandLine returns words as a shell needs them. A path of the store needs no quotes, but a typed text may.
export const commandLine = (prefix, ...words) => [prefix, ...words.map((w) => /^[\w/.-][\w/.:@+=,~%-]*$/.test(w) ? w : "'" + w.replaceAll("'", "'\\''") + "'")].join(" ");
