// Recognizes the answers that are not recorded, because another attempt may get a different one.
import { jsonErrorOffset } from "../../bytes/json_syntax.ts";
import { AnswerCheck } from "../answers/answer_check.ts";
import type { Api } from "../apis/api.ts";
import { headerValue } from "../proxy_headers.ts";
import type { AnswerHead } from "../upstream/upstream.ts";
import { textOf } from "./recording_file.ts";

/** The statuses that depend on the client's API key. */
export const ACCOUNT_STATUSES: readonly number[] = [401, 402, 403];
/** Gemini and xAI reject a key with status 400. */
const REJECTED_KEY = /API_KEY_INVALID|"Incorrect API key provided/;

export function isTransientStatus(status: number): boolean {
  return ACCOUNT_STATUSES.includes(status) || status === 408 || status === 429 || status >= 500;
}

/** Returns the transient failure that an answer with any other status shows, or null. */
export function transientFailure(api: Api, head: AnswerHead, body: Uint8Array): string | null {
  if (head.status === 400 && REJECTED_KEY.test(textOf(body) ?? "")) {
    return "the API key was rejected";
  }
  // Otherwise the transport has noticed any break.
  const mayBeTruncated = head.isCloseDelimited && head.status === 200;
  const type = headerValue(head.headers, "content-type") ?? "";
  return mayBeTruncated && lacksEnd(api, type, body) ? "the connection closed midway" : null;
}

function lacksEnd(api: Api, type: string, body: Uint8Array): boolean {
  const check = new AnswerCheck(api, type);
  if (!check.hasEvents) return type.includes("json") && jsonErrorOffset(body) === body.length;
  check.feed(body);
  return check.isMidway && !check.isStreamComplete();
}
