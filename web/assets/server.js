// Requests to the server.
import {urlOf} from "./paths.js";

export class Failure extends Error {
  constructor(status, text) {
    super(text);
    this.status = status;
  }
}

let onRefusal = () => {};

// whenRefused names the function that is called if the server wants a secret.
export function whenRefused(f) { onRefusal = f; }

// get sends a request and returns the response. It throws a Failure if the server refuses the request.
export async function get(path, query, signal) {
  const answer = await fetch(urlOf(path) + "?" + new URLSearchParams(query), {headers: {Accept: "application/json"}, signal});
  if (answer.status === 401) onRefusal();
  if (!answer.ok) throw new Failure(answer.status, (await answer.text()).trim());
  return answer;
}

// ask is get for a response in JSON.
export const ask = async (path, query, signal) => (await get(path, query, signal)).json();

// checkSignIn sends a request only to learn whether the server wants a secret: see whenRefused.
export const checkSignIn = () => ask("/_/event", {rev: 1}).catch(() => null);

const pollEvery = 1000; // milliseconds between an answer and the next request
export const pollTimeout = 10000;

// A Poll asks for the same thing again and again, while the reader can see the answer. State is "opening" until there is a
// current answer, and then "live" or "lost". The last answer stays in any state.
export class Poll {
  constructor(path, onChange) {
    Object.assign(this, {path, onChange});
    document.addEventListener("visibilitychange", () => this.isRunning && this.restart());
  }

  start() {
    if (this.isRunning) return;
    this.isRunning = true;
    this.restart();
  }

  stop() {
    this.isRunning = false;
    this.turn = null;
  }

  async restart() {
    const turn = this.turn = {};
    this.state = "opening";
    this.onChange();
    while (this.turn === turn && !document.hidden) {
      const answer = await ask(this.path, {}, AbortSignal.timeout(pollTimeout)).catch(() => null);
      if (this.turn !== turn) return;
      this.state = answer ? "live" : "lost";
      this.answer = answer ?? this.answer;
      this.onChange();
      await new Promise((resolve) => setTimeout(resolve, pollEvery));
    }
  }
}
