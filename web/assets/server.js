// Requests to the server.
import {urlOf} from "./paths.js";

export class Failure extends Error {
  constructor(status, text) {
    super(text);
    this.status = status;
  }
}

// get sends a request and returns the response. It throws a Failure if the server refuses the request.
export async function get(path, query, signal) {
  const answer = await fetch(urlOf(path) + "?" + new URLSearchParams(query), {headers: {Accept: "application/json"}, signal});
  if (!answer.ok) throw new Failure(answer.status, (await answer.text()).trim());
  return answer;
}

// ask is get for a response in JSON.
export const ask = async (path, query, signal) => (await get(path, query, signal)).json();

// isSignedOut reports whether the server wants a secret. It is false if the server does not answer.
export const isSignedOut = () => ask("/_/event", {rev: 1}).then(() => false, (e) => e.status === 401);
