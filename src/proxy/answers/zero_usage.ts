// The edit of `--proxy-hit-usage zero`: a hit reports no tokens and no cost, so that a gateway does
// not bill it again. Only those numbers change, and the entry itself stays as it is.
import { skipString, skipValue } from "../../bytes/json_skipping.ts";
import { utf8Text } from "../../runtime/byte_text.ts";
import { type Api, usageFields } from "../apis/api.ts";
import { LISTED, USAGE_HEADER } from "../apis/api_table.ts";
import { type PathTree, pathTree, visitFields } from "../keys/body_edits.ts";
import type { Bytes } from "../messages/body_source.ts";
import { eventTexts } from "../messages/event_spans.ts";
import { elementsOf, membersOf, type Span } from "../messages/json_spans.ts";
import { DIGEST_HEADER, type Header, headerValue } from "../messages/proxy_headers.ts";
import type { Charge } from "../resources/buffer_budget.ts";
import { FIELDS_MAX } from "../resources/proxy_limits.ts";
import type { AnswerDescription, Entry } from "../store/cache_entry.ts";

const [QUOTE, MINUS, ZERO, NINE] = new TextEncoder().encode('"-09');
/** The estimated memory of the two parts that an edit adds to a body, without their bytes. */
const EDIT_BYTES = 384;
/** The events between two looks at the clock. */
const STEP_EVENT_COUNT = 64;
/** A longer event is parsed without a search, which would copy it. */
const SEARCHED_BYTES_MAX = 2048;
const searchesByApi = new WeakMap<Api, UsageSearch>();

interface UsageSearch {
  readonly paths: PathTree;
  /** Matches each event that has a number at one of the paths. Most have none, and are not parsed. */
  readonly candidate: RegExp;
}

/** Returns the headers and the parts of the body that answer a hit. It may be run in time slices. */
export function* withZeroUsage(
  api: Api,
  { description, body }: Entry<AnswerDescription>,
  charge: Pick<Charge, "add">,
): Generator<void, { headers: Header[]; body: Bytes[] }> {
  const type = headerValue(description.headers, "content-type") ?? "";
  // On a user's own path, a field `usage` without token counts may be the prediction.
  const mayHaveUsage = api === LISTED ? description.tokens > 0 : api.usage !== undefined;
  const parts = mayHaveUsage ? yield* editBody(api, body, type, charge) : [body];
  const headers = description.headers
    .filter(([name]) => parts.length === 1 || !DIGEST_HEADER.test(name))
    .map(([name, value]): Header => [name, USAGE_HEADER.test(name) ? "0" : value]);
  return { headers, body: parts };
}

function* editBody(
  api: Api,
  body: Bytes,
  type: string,
  charge: Pick<Charge, "add">,
): Generator<void, Bytes[]> {
  const { paths, candidate } = searchesByApi.getOrInsertComputed(api, usageSearch);
  const parts: Bytes[] = [];
  let keptFrom = 0;
  let eventCount = 0;
  for (const { offset, bytes } of eventTexts(body, type)) {
    const edit = (field: Span): void => {
      const zeroed = zeroNumbers(body.subarray(offset + field.start, offset + field.end));
      if (zeroed === null) return;
      charge.add(EDIT_BYTES + field.end - field.start);
      parts.push(body.subarray(keptFrom, offset + field.start), zeroed);
      keptFrom = offset + field.end;
    };
    const whole = { start: 0, end: bytes.length };
    const isParsed = whole.end > SEARCHED_BYTES_MAX ||
      candidate.test(utf8Text(bytes, 0, whole.end));
    // Gemini can send its events as an array, and llama.cpp its answers to several prompts.
    const events = isParsed && api.generation ? elementsOf(bytes, whole, Infinity) : null;
    for (const event of events ?? [whole]) {
      if (isParsed) visitFields(bytes, membersOf(bytes, event, FIELDS_MAX) ?? [], paths, edit);
      eventCount++;
      if (eventCount % STEP_EVENT_COUNT === 0) yield;
    }
  }
  parts.push(body.subarray(keptFrom));
  return parts;
}

function usageSearch(api: Api): UsageSearch {
  const paths = [...usageFields(api), ...api.otherUsage ?? []];
  const names = paths.map((path) => RegExp.escape(path.split(".").at(-1)!)).join("|");
  // A name may also be written with an escape.
  const candidate = new RegExp(`"(?:${names})"(?!: ?null)|\\\\u00[2-7]`);
  return { paths: pathTree(paths), candidate };
}

/** Returns a JSON value with 0 for each of its numbers, or null if it has none. */
function zeroNumbers(json: Uint8Array): Bytes | null {
  let zeroed: Bytes | null = null;
  let length = 0;
  let keptFrom = 0;
  let at = 0;
  while (at < json.length) {
    const byte = json[at];
    if (byte === QUOTE) at = skipString(json, at);
    else if (byte !== MINUS && (byte < ZERO || byte > NINE)) at++;
    else {
      zeroed ??= new Uint8Array(json.length);
      zeroed.set(json.subarray(keptFrom, at), length);
      length += at - keptFrom;
      zeroed[length++] = ZERO;
      at = skipValue(json, at);
      keptFrom = at;
    }
  }
  if (zeroed === null) return null;
  zeroed.set(json.subarray(keptFrom), length);
  return zeroed.subarray(0, length + json.length - keptFrom);
}
