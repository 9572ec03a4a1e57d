// Commands over HTTP, as the logged-in user. Their reads count neither as hits nor for eviction.
import { bytesOf } from "./value_texts.js";

const DATABASE_COUNT = 16;

/** Fills a menu with the databases. */
export function offerDatabases(menu) {
  for (let i = 0; i < DATABASE_COUNT; i++) menu.add(new Option(`db ${i}`, i));
}

/**
 * Arguments and results are strings, or `{base64}`. Failures throw an error whose message is for
 * the user.
 */
export class CommandClient {
  database = 0;
  #credentials;
  #mayUseNoTouch = true;

  /** `credentials()` returns `{user, password}`, or null if none are needed. */
  constructor(credentials) {
    this.#credentials = credentials;
  }

  /** Returns the command's result, or throws its error. */
  async command(...args) {
    const [{ result, error }] = await this.commands([args]);
    if (error !== undefined) throw new Error(error);
    return result;
  }

  /** Returns `{result}` or `{error}` for each command. */
  async commands(commands) {
    const noTouch = this.#mayUseNoTouch ? [["CLIENT", "NO-TOUCH", "ON"]] : [];
    const select = this.database === 0 ? [] : [["SELECT", this.database]];
    // SELECT is tried separately: if it were denied, the commands would run in database 0.
    if (select.length > 0) {
      const [{ error }] = await this.#post(select);
      if (error !== undefined) throw new Error(error);
    }
    const replies = await this.#post([...noTouch, ...select, ...commands]);
    if (noTouch.length > 0 && replies[0].error !== undefined) this.#mayUseNoTouch = false;
    return replies.slice(noTouch.length + select.length);
  }

  #post(commands) {
    return this.request("/v1/command", {
      method: "POST",
      body: JSON.stringify(commands),
      headers: { "content-type": "application/json", "mayfly-key-browser": "1" },
    });
  }

  /** Returns the JSON that a route answers with. */
  async request(path, init = {}) {
    const credentials = this.#credentials();
    const headers = { ...init.headers };
    if (credentials !== null) {
      const pair = bytesOf(`${credentials.user}:${credentials.password}`);
      headers.authorization = `Basic ${btoa(String.fromCharCode(...pair))}`;
    }
    let response;
    try {
      // "omit" keeps the browser from showing its own login prompt.
      response = await fetch(path, { ...init, headers, credentials: "omit", cache: "no-store" });
    } catch {
      throw new Error("Cannot reach the server.");
    }
    if (response.ok) return await response.json();
    const problem = await response.json().catch(() => ({}));
    throw new Error(problem.detail ?? `The server returned status ${response.status}.`);
  }
}
