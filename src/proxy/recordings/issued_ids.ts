// Remembers which answers of a run have issued the IDs that later requests use.
//
// A replayed ID may be one that the provider has forgotten, or that another test had when it was
// recorded. An error or a miss can thus be traced to the files that need a new recording.
import { utf8Text } from "../../runtime/byte_text.ts";
import { headerValue } from "../messages/proxy_headers.ts";
import type { RecordedAnswer, RecordedRequest } from "./recording_file.ts";
import type { MatchedRequest } from "./request_matcher.ts";

export interface Issuer {
  readonly key: string;
  /** The digest of the API key if the provider has sent the answer in this run, or else null. */
  readonly account: string | null;
  /** The answers whose IDs its URL has used, such as the start of an upload. */
  readonly origins: readonly Issuer[];
  /** Whether the answer has been replayed. */
  isReplayed: boolean;
}

/** A field `id`, the end of one of Google's resource names, or an upload's session. */
const ISSUED_ID = /(?:"(?:\w{0,32}_)?id": ?"|"name": ?"[\w/-]{1,200}\/|upload_id=)([\w-]{2,512})/g;
const WORD = /[\w-]+/g;
/** IDs are at the start of an answer, or at the end of one that is short. */
const SEARCHED_BYTES_MAX = 16_384;
const ANSWER_IDS_MAX = 16;
const IDS_MAX = 2 ** 18;

/** Returns the IDs in an answer that its request does not have. */
export function newIds({ method, url, text }: RecordedRequest, answer: RecordedAnswer): string[] {
  const { status, headers, body } = answer;
  if (status >= 300 || method !== "POST" && method !== "PUT") return [];
  const start = utf8Text(body, 0, Math.min(body.length, SEARCHED_BYTES_MAX));
  const matches = `${headerValue(headers, "x-goog-upload-url") ?? ""} ${start}`.matchAll(ISSUED_ID);
  return [...new Set(matches.take(ANSWER_IDS_MAX).map(([, id]) => id))]
    .filter((id) => !url.includes(id) && !text.includes(id));
}

export class IssuedIds {
  readonly #issuers = new Map<string, Issuer>();

  /** Notes the IDs that a request has got. `account` is null for a file of an earlier run. */
  add(request: MatchedRequest, ids: string[], account: string | null, isReplayed: boolean): void {
    if (ids.length === 0) return;
    const origins = this.#issuersIn(request.written.url, () => true);
    const issuer = { key: request.key, account, origins, isReplayed };
    for (const id of ids) {
      const known = this.#issuers.get(id);
      if (known?.key === issuer.key) known.isReplayed ||= isReplayed;
      // A slice would keep the whole answer in memory.
      if (!known && this.#issuers.size < IDS_MAX) this.#issuers.set(structuredClone(id), issuer);
    }
  }

  /** Returns the answers whose IDs a request uses, directly or through their own requests. */
  issuersOf({ written }: MatchedRequest, counts: (id: string) => boolean = () => true): Issuer[] {
    const issuers = new Set(this.#issuersIn(`${written.url} ${written.text}`, counts));
    for (const { origins } of issuers) for (const origin of origins) issuers.add(origin);
    return [...issuers];
  }

  #issuersIn(text: string, counts: (id: string) => boolean): Issuer[] {
    const found = new Set<Issuer>();
    for (const [word] of this.#issuers.size === 0 ? [] : text.matchAll(WORD)) {
      const issuer = this.#issuers.get(word);
      if (issuer !== undefined && counts(word)) found.add(issuer);
    }
    return [...found];
  }
}
