// Values that look like secrets stay off the screen until the reader clicks. The server says which ones they are.
import {el} from "./dom.js";

export const dots = "••••••••";

// revealed has the paths whose values the reader has asked for.
export const revealed = new Set();

// hasSecrets reports whether one of some versions has a secret inside its value. A version may be absent.
export const hasSecrets = (...versions) => versions.some((v) => v?.p);

// redacted shows a value without the secrets inside it, and a button that shows them.
export function redacted(path, value, draw) {
  if (!value.p || revealed.has(path)) return draw(value);
  return el("div", {}, draw({...value, t: value.p}), el("button", {type: "button", class: "mask", onclick: (event) => {
    revealed.add(path);
    event.currentTarget.parentElement.replaceWith(draw(value));
  }}, el("span", {}, "Show the secrets")));
}

// covered returns what draw returns or, for a secret, a button that shows it.
export function covered(path, isSecret, draw) {
  if (!isSecret || revealed.has(path)) return draw();
  return el("button", {type: "button", class: "mask", onclick: (event) => {
    revealed.add(path);
    event.currentTarget.replaceWith(draw());
  }}, el("b", {"aria-hidden": "true"}, dots + " "), el("span", {}, "Show the secret"));
}
