// The answer of a route that has left its API's shape after it got only some of a batch's inputs.
//
// The route may have acted on those, so the batch sends only the others, and the answers are joined.
// A list with one element per input in every part is put into the client's order. So is a list of
// flags that only some parts have. Other lists are concatenated, and any other field comes from the
// first part that sets it.
//
// Positions are corrected only in the fields of `POSITION_FIELD`. In any other field, a position
// counts only the inputs of its own call.
import { joinBytes, totalBytes } from "../../bytes/piecewise_bytes.ts";
import { utf8Text } from "../../runtime/byte_text.ts";
import type { Api, JsonObject } from "../apis/api.ts";
import type { ProxyAnswer } from "../messages/answer_source.ts";
import { type Bytes, NO_BYTES } from "../messages/body_source.ts";
import { ProxyError } from "../messages/proxy_error.ts";
import type { Header } from "../messages/proxy_headers.ts";
import { isPermutation } from "../policy/row_index.ts";
import { SHAPED_BYTES_MAX } from "../resources/proxy_limits.ts";
import { joinAnswer, objectParts, parseOutput } from "./batch_answer.ts";
import type { BatchAnswer } from "./batch_call.ts";
import { arrayParts } from "./batch_request.ts";
import type { Slot } from "./batch_slots.ts";
import { hasList, parseEnvelope, withUsageOf } from "./envelope.ts";
import { withClientPositions } from "./error_positions.ts";
import { areOfTwoModels, findMismatch } from "./output_entries.ts";
import type { Batch } from "./request_call.ts";

/** The answer for some of the inputs. */
interface Part {
  readonly fields: JsonObject;
  readonly sent: readonly Slot[];
}

/** The field that stands for an answer that is only a list. */
const BARE = "";
/** The names of fields whose numbers refer to inputs. Others may be counts or IDs. */
const POSITION_FIELD = /^(?:input_?|flagged_?|first_?)?(?:index|indexes|indices|positions?)$/i;
const TOO_LARGE = "are too large to be joined";
/** The approximate memory of parsed JSON and its new text, per byte. */
const PARSED_SIZE_FACTOR = 4;
const encoder = new TextEncoder();

/** Whether such an answer may refer to inputs by position, and so is wrong if only some were sent. */
export function mayBePositional(status: number): boolean {
  return [200, 400, 413, 422].includes(status);
}

/**
 * Judges a batch whose inputs have all been sent, in calls whose results differ in shape or model.
 * Returns whether they may be joined. If not, throws unless the route may get the batch again.
 */
export function acceptsUnequalParts({ parts, request, slots, outcome }: Batch): boolean {
  const { shape } = request.api;
  const envelope = outcome.bill.envelope ?? {};
  parts.provenPaths.suspend(request);
  if (!areOfTwoModels(slots.present(), request.api)) return true;
  // Infinity, vLLM, OpenAI and Mistral have no side effects.
  if (shape?.makerId?.test(`${envelope.id}`) && !shape.hasOwnField!(envelope)) return false;
  throw unjoinable("are of two models");
}

/** Returns the error for a batch whose answers cannot be joined. `cause` completes "the answers". */
export function unjoinable(cause: string): ProxyError {
  return new ProxyError(
    "upstreamFailed",
    `the model server got this batch in parts, and its answers ${cause}; ` +
      "a retry is forwarded unchanged",
  );
}

export class ForeignAnswer {
  readonly #parts: Part[] = [];
  #headers: Header[] | null = null;

  constructor(readonly batch: Batch) {}

  /** Returns the whole answer. `sendRest` runs a call for the inputs that have not been sent. */
  async complete(
    first: BatchAnswer,
    sendRest: () => Promise<BatchAnswer | null>,
  ): Promise<ProxyAnswer> {
    const { slots, outcome } = this.batch;
    let answer: BatchAnswer | null = first;
    while (answer?.envelope === null) {
      if (!mayBePositional(answer.status)) return answer;
      if (!this.#add(answer)) return withClientPositions(answer, slots.ordered);
      if (!this.#fitsCache) slots.discard(slots.distinct);
      answer = await sendRest();
      outcome.storing = first.storing;
    }
    return this.#join();
  }

  /** Takes an answer as a part. Returns false if it has no results, and so stands for all inputs. */
  #add({ status, headers, body, sent }: BatchAnswer): boolean {
    if (status !== 200) return false;
    if ("next" in body) {
      body.close();
      throw this.#failure(TOO_LARGE);
    }
    const fields = this.#parse(body);
    if (!hasList({ ...fields, error: null })) return false;
    this.batch.parts.provenPaths.markAsOwn(this.batch.request);
    this.#headers ??= headers;
    this.#parts.push({ fields, sent });
    return true;
  }

  /** Whether only the other fields are unusual, so that cached results can save a further call. */
  get #fitsCache(): boolean {
    const { shape, list } = this.batch.request.api;
    if (this.batch.slots.droppedBytes > 0) return false;
    const cached = this.batch.slots.present();
    if (cached.length === 0 || findMismatch(cached, this.batch.request.api) !== null) return false;
    const classCount = shape!.classCount!(parseOutput(cached[0]));
    const fits = (result: unknown): boolean =>
      shape!.isResult!(result) && shape!.classCount!(result) === classCount;
    return this.#parts.every(({ fields: { [list!.outputs]: results, ...others }, sent }) =>
      others.model === cached[0].description.model && isListFor(results, sent) &&
      results.every(fits) &&
      !Object.values(others).some((value) => isListFor(value, sent))
    );
  }

  #join(): ProxyAnswer {
    const { api } = this.batch.request;
    const parts = [...this.#parts];
    if (this.batch.slots.present().length > 0) parts.push(this.#shapedPart());
    fillFlags(parts);
    const joined = parts.map((part) => this.#withClientPositions(part)).reduce((a, b) =>
      joinFields(api, a, b)
    );
    const names = Object.keys(joined)
      .filter((name) => parts.every(({ fields, sent }) => isListFor(fields[name], sent)));
    const lacksResults = hasList(joined[api.list!.outputs]) && !names.includes(api.list!.outputs);
    if (names.length === 0 || lacksResults) throw this.#failure("do not have one result per input");
    const lists = new Map(names.map((name) => [name, this.#joinLists(parts, name)]));
    const body = lists.get(BARE) ?? objectParts(joined, lists);
    return { status: 200, headers: this.#headers!, body };
  }

  #withClientPositions({ fields, sent }: Part): JsonObject {
    const corrected = Object.entries(fields).map(([name, value]) => {
      if (!POSITION_FIELD.test(name)) return [name, value];
      const slots = new Set(
        [value].flat().map((at) => typeof at === "number" ? sent[at] : undefined),
      );
      if (slots.has(undefined)) return [name, value];
      const positions = this.batch.slots.ordered.flatMap((slot, at) => slots.has(slot) ? [at] : []);
      return [name, Array.isArray(value) ? positions : positions[0]];
    });
    return Object.fromEntries(corrected);
  }

  /** Returns the results that are cached, or have come in the API's shape. */
  #shapedPart(): Part {
    const { request, slots, outcome } = this.batch;
    const body = joinAnswer(
      request.api.list!,
      outcome.bill.envelope ?? {},
      slots.present(),
      () => [],
    );
    const sent = slots.distinct.filter(({ output }) => output !== null);
    return { fields: this.#parse(body), sent };
  }

  /** Returns the JSON of one list. Repeated inputs share the bytes of their result. */
  #joinLists(parts: readonly Part[], name: string): Bytes[] {
    const lists = parts.map(({ fields }) => fields[name] as unknown[]);
    const isIndexed = lists.every((list) => isPermutation(list.map(indexOf)));
    const results = new Map<Slot, Bytes>();
    parts.forEach(({ sent }, at) => {
      lists[at].forEach((result, position) => {
        const json = isIndexed ? textAfterIndex(result as JsonObject) : JSON.stringify(result);
        results.set(sent[isIndexed ? indexOf(result)! : position], encoder.encode(json));
      });
    });
    return arrayParts(this.batch.slots.ordered, (slot, index) => [
      isIndexed ? encoder.encode(`{"index":${index}`) : NO_BYTES,
      results.get(slot)!,
    ]);
  }

  /** Returns no fields unless the body is a JSON object or list. */
  #parse(body: readonly Bytes[]): JsonObject {
    const lengthBytes = totalBytes(body);
    if (lengthBytes > SHAPED_BYTES_MAX) throw this.#failure(TOO_LARGE);
    this.batch.request.charge.add(PARSED_SIZE_FACTOR * lengthBytes);
    const json = utf8Text(joinBytes(body), 0, lengthBytes).trim();
    const fields = parseEnvelope(json.startsWith("[") ? `{"${BARE}":${json}}` : json);
    if (fields === null && /^[[{]/.test(json)) throw this.#failure("are not valid JSON");
    return fields ?? {};
  }

  #failure(cause: string): ProxyError {
    this.batch.parts.provenPaths.markAsOwn(this.batch.request);
    return unjoinable(cause);
  }
}

function isListFor(value: unknown, sent: readonly Slot[]): value is unknown[] {
  return Array.isArray(value) && value.length === sent.length;
}

/** A route may omit its flags for the inputs if none is set. */
function fillFlags(parts: readonly Part[]): void {
  for (const { fields, sent } of parts) {
    for (const [name, value] of Object.entries(fields)) {
      const isMask = isListFor(value, sent) && value.includes(true) &&
        value.every((each) => typeof each === "boolean");
      if (!isMask || name === BARE) continue;
      for (const other of parts) other.fields[name] ??= other.sent.map(() => false);
    }
  }
}

function joinFields(api: Api, first: JsonObject, next: JsonObject): JsonObject {
  const joined = new Map(Object.entries(withUsageOf(api, next, first)));
  for (const [name, value] of Object.entries(next)) {
    const earlier = joined.get(name);
    joined.set(
      name,
      Array.isArray(earlier) && Array.isArray(value) ? earlier.concat(value) : earlier ?? value,
    );
  }
  return Object.fromEntries(joined);
}

function indexOf(result: unknown): number | null {
  const { index } = Object(result);
  return Number.isInteger(index) && index >= 0 ? index : null;
}

/** Returns the JSON that follows a result's `index`, if that is its first field. */
function textAfterIndex(result: JsonObject): string {
  const others = JSON.stringify({ ...result, index: undefined }).slice(1);
  return others === "}" ? others : `,${others}`;
}
