// Requests to the server.
import {urlOf} from "./paths.js";

export class Failure extends Error {
  constructor(status, text) {
    super(text);
    this.status = status;
  }
}

// ask sends a request and returns the response, which is JSON. It throws a Failure if the server refuses the request.
export async function ask(path, query, signal) {
  const answer = await fetch(urlOf(path) + "?" + new URLSearchParams(query), {headers: {Accept: "application/json"}, signal});
  if (!answer.ok) throw new Failure(answer.status, (await answer.text()).trim());
  return answer.json();
}
