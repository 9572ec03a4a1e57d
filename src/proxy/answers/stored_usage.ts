// The cost of a stored answer. Entries of 0.4.0 and earlier record only the total of their tokens,
// so the share of the output is read from their bodies.
import type { Api } from "../apis/api.ts";
import { AnswerCheck } from "../policy/answer_check.ts";
import type { AnswerDescription, Cost, Entry } from "../store/cache_entry.ts";

/** The number of earlier entries whose output tokens a thread remembers, to parse each only once. */
const REMEMBERED_MAX = 4096;
const remembered = new Map<string, number>();

export function costOf(api: Api, key: string, entry: Entry<AnswerDescription>): Cost {
  const { description } = entry;
  if (description.outputTokens !== undefined || api.inputUsage === undefined) return description;
  const { tokens, modelMs, storedAtMs } = description;
  if (remembered.size >= REMEMBERED_MAX) remembered.clear();
  const outputTokens = remembered.getOrInsertComputed(
    `${key} ${storedAtMs}`,
    () => Math.min(tokens, readOutputTokens(api, entry)),
  );
  return { tokens, outputTokens, modelMs };
}

function readOutputTokens(api: Api, { description, body }: Entry<AnswerDescription>): number {
  const [, type = ""] = description.headers.find(([name]) => name === "content-type") ?? [];
  const check = new AnswerCheck(api, type);
  // The checks read the usage on their way.
  if (check.hasEvents) {
    check.feed(body);
    check.isStreamComplete();
  } else check.isBodyComplete(body);
  return check.outputTokens;
}
