// The scopes within which the proxy compares entries with their model, so that one client's answers
// cannot retire the entries of another.
import { createHash } from "node:crypto";
import { remembered } from "../../bytes/memoized.ts";
import { CREDENTIALS } from "../../config/proxy_settings.ts";
import { namesSample } from "../keys/hashed_headers.ts";
import type { Header } from "../messages/proxy_headers.ts";

export interface Scope {
  readonly id: string;
  readonly words: readonly [number, number];
}

/** Google's APIs take their key in the query. */
export const QUERY_KEY: RegExp = /[?&](?:api[-_]?)?key=[^&]*/i;
const SCOPES_BYTES_MAX = 2 ** 20;
const SCOPE_BYTES = 200;

/** Whether a header that is part of the key may identify the client, or select its version. */
export function mayIdentify([name]: Header): boolean {
  return name !== "content-type" && name !== "accept" && !namesSample(name);
}

/** Takes headers that `HashedHeaders` has selected, which lack the cookies of load balancers. */
export function hasCredential(url: string, headers: readonly Header[]): boolean {
  return QUERY_KEY.test(url) || headers.some(([name]) => CREDENTIALS.test(name));
}

export class Scopes {
  readonly of = remembered(this.#find.bind(this));
  readonly #byText = new Map<string, Scope>();
  #bytes = 0;

  #find(url: string, salt: string, model: string, headers: readonly Header[]): Scope {
    let text = "";
    for (const header of headers) if (mayIdentify(header)) text += `${header[0]}:${header[1]}\n`;
    text += `\n${url}${salt}\n${model}`;
    let scope = this.#byText.get(text);
    if (scope !== undefined) return scope;
    const hash = createHash("sha256").update(text).digest();
    scope = { id: hash.toString("hex", 0, 16), words: [hash.readUInt32LE(), hash.readUInt32LE(4)] };
    this.#byText.set(text, scope);
    this.#bytes += SCOPE_BYTES + text.length;
    if (this.#bytes > SCOPES_BYTES_MAX) {
      this.#byText.clear();
      this.#bytes = 0;
    }
    return scope;
  }
}
