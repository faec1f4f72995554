// Values that look like secrets stay off the screen until the reader clicks. The server says which ones they are.
import {el} from "./dom.js";

export const dots = "••••••••";

// revealed has the scopes whose secrets the reader has asked for. A scope is any object that lasts as long as one place on the
// screen: a visit to a file, a draft, a dialog, or one change in a list. So no other place shows the secret.
export const revealed = new WeakSet();

// hasSecrets reports whether one of some versions has a secret inside its value. A version may be absent.
export const hasSecrets = (...versions) => versions.some((v) => v?.p);

// redacted shows a value without the secrets inside it, and a button that shows them.
export function redacted(scope, value, draw) {
  if (!value.p || revealed.has(scope)) return draw(value);
  return el("div", {}, draw({...value, t: value.p}), el("button", {type: "button", class: "mask", onclick: (event) => {
    revealed.add(scope);
    event.currentTarget.parentElement.replaceWith(draw(value));
  }}, el("span", {}, "Show the secrets")));
}

// covered returns what draw returns or, for a secret, a button that shows it.
export function covered(scope, isSecret, draw) {
  if (!isSecret || revealed.has(scope)) return draw();
  return el("button", {type: "button", class: "mask", onclick: (event) => {
    revealed.add(scope);
    event.currentTarget.replaceWith(draw());
  }}, el("b", {"aria-hidden": "true"}, dots + " "), el("span", {}, "Show the secret"));
}
