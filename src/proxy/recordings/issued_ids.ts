// Remembers which replayed answers have issued the IDs that later requests use.
//
// The provider may have forgotten such an ID, for example because the test deleted its upload when
// it was first recorded. An error can then be traced to the files that need a new recording.
import { utf8Text } from "../../runtime/byte_text.ts";
import { headerValue } from "../proxy_headers.ts";
import type { RecordedAnswer } from "./recording_file.ts";
import type { MatchedRequest } from "./request_matcher.ts";

export interface Issuer {
  readonly key: string;
  /** The answers whose IDs its request has used, such as the start of an upload. */
  readonly origins: readonly Issuer[];
}

/** A field `id`, the end of one of Google's resource names, or an upload's session. */
const ISSUED_ID = /(?:"(?:\w{0,32}_)?id": ?"|"name": ?"[\w/-]{1,200}\/|upload_id=)([\w-]{2,512})/g;
const WORD = /[\w-]+/g;
/** IDs are at the start of an answer, or at the end of one that is short. */
const SEARCHED_BYTES_MAX = 16_384;
const ANSWER_IDS_MAX = 16;
const IDS_MAX = 2 ** 18;
/** The statuses with which providers answer an unknown ID, without always naming it. */
const UNKNOWN_ID_STATUSES: readonly number[] = [403, 404, 410];

export class IssuedIds {
  readonly #issuers = new Map<string, Issuer>();

  /** Notes the new IDs in a replayed answer. */
  add(request: MatchedRequest, { status, headers, body }: RecordedAnswer): void {
    const { method, url, text } = request.written;
    if (status >= 300 || method !== "POST" && method !== "PUT") return;
    const start = utf8Text(body, 0, Math.min(body.length, SEARCHED_BYTES_MAX));
    const answer = `${headerValue(headers, "x-goog-upload-url") ?? ""} ${start}`;
    const issuer = { key: request.key, origins: this.#issuersIn(url, () => true) };
    for (const [, id] of answer.matchAll(ISSUED_ID).take(ANSWER_IDS_MAX)) {
      if (this.#issuers.size === IDS_MAX || url.includes(id) || text.includes(id)) continue;
      // A slice would keep the whole text in memory.
      this.#issuers.getOrInsert(structuredClone(id), issuer);
    }
  }

  /** Returns the keys of the replayed requests whose IDs may have caused an error. */
  causesOf({ written }: MatchedRequest, status: number, error: string): string[] {
    const isSuspect = (id: string) => UNKNOWN_ID_STATUSES.includes(status) || error.includes(id);
    const issuers = new Set(this.#issuersIn(`${written.url} ${written.text}`, isSuspect));
    for (const { origins } of issuers) for (const origin of origins) issuers.add(origin);
    return [...new Set(issuers.values().map(({ key }) => key))];
  }

  #issuersIn(text: string, isSuspect: (id: string) => boolean): Issuer[] {
    const found = new Set<Issuer>();
    for (const [word] of this.#issuers.size === 0 ? [] : text.matchAll(WORD)) {
      const issuer = this.#issuers.get(word);
      if (issuer !== undefined && isSuspect(word)) found.add(issuer);
    }
    return [...found];
  }
}
