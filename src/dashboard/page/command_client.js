// Commands over HTTP, as the logged-in user. Their reads count neither as hits nor for eviction.
import { isDenied } from "./user_access.js";
import { bytesOf } from "./value_texts.js";

const DATABASE_COUNT = 16;
/** Each timeout doubles the next, because a scan of many keys may need more time. */
const TIMEOUT_MS_FIRST = 10_000;
const TIMEOUT_MS_MAX = 80_000;
const NO_TOUCH = ["CLIENT", "NO-TOUCH", "ON"];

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
  /** The `UserAccess`. */
  access;
  #timeoutMs = TIMEOUT_MS_FIRST;

  constructor(access) {
    this.access = access;
  }

  /** Returns the command's result, or throws its error. */
  async command(...args) {
    const [{ result, error }] = await this.commands([args]);
    if (error !== undefined) throw new Error(error);
    return result;
  }

  /** Returns `{result}` or `{error}` for each command. */
  async commands(commands) {
    const select = this.database === 0 ? [] : [["SELECT", this.database]];
    // SELECT is tried separately: if it were denied, the commands would run in database 0.
    const [{ error } = {}] = await this.#run(select);
    if (isDenied(error)) throw new Error(`This user may not run SELECT ${this.database}.`);
    if (error !== undefined) throw new Error(error);
    return (await this.#run([NO_TOUCH, ...select, ...commands])).slice(1 + select.length);
  }

  /** A denied command is not sent again, because the server logs and counts each attempt. */
  async #run(commands) {
    const denials = commands.map((command) => this.access.denialOf(command));
    const sent = commands.filter((_, i) => denials[i] === undefined);
    if (sent.length === 0) return denials;
    const replies = await this.request("/v1/command", {
      method: "POST",
      body: JSON.stringify(sent),
      headers: { "content-type": "application/json", "mayfly-key-browser": "1" },
    });
    sent.forEach((command, i) => this.access.noteReply(command, replies[i]));
    const answered = replies.values();
    return denials.map((denial) => denial ?? answered.next().value);
  }

  /** Returns the JSON that a route answers with. */
  async request(path, init = {}) {
    const credentials = this.access.credentials();
    const headers = { ...init.headers };
    if (credentials !== null) {
      const pair = bytesOf(`${credentials.user}:${credentials.password}`);
      headers.authorization = `Basic ${btoa(String.fromCharCode(...pair))}`;
    }
    const { response, text } = await this.#fetch(path, { ...init, headers });
    if (response.ok) return JSON.parse(text);
    const isJson = response.headers.get("content-type")?.includes("json");
    const detail = isJson ? JSON.parse(text).detail : undefined;
    throw new Error(detail ?? `The server returned status ${response.status}.`);
  }

  async #fetch(path, init) {
    const timeoutMs = this.#timeoutMs;
    const signal = AbortSignal.timeout(timeoutMs);
    try {
      // "omit" keeps the browser from showing its own login prompt.
      const response = await fetch(path, {
        ...init,
        signal,
        credentials: "omit",
        cache: "no-store",
      });
      return { response, text: await response.text() };
    } catch {
      if (!signal.aborted) throw new Error("Cannot reach the server.");
      this.#timeoutMs = Math.min(TIMEOUT_MS_MAX, 2 * timeoutMs);
      throw new Error(`The server has not answered within ${timeoutMs / 1000} s.`);
    }
  }
}
