// GET, HEAD, PUT and DELETE of /v1/keys/{key}. Keys and values may contain any byte.
import { awaitInRuntime } from "../../runtime/runtime_work.ts";
import { MISSING, REJECTED, UNSURE } from "../../engine/single_read.ts";
import { fillPieces } from "../../bytes/piecewise_bytes.ts";
import type { RawWriter } from "../../protocol/raw_writer.ts";
import type { ValueSource } from "../../protocol/reply_buffer.ts";
import { ErrorValue, type ReplyValue, SourceValue } from "../../protocol/value_writer.ts";
import { StagedBlock } from "../../store/store.ts";
import type { Argument, Command } from "../command_runner.ts";
import { sourceBytes, sourcePieces } from "./downloads.ts";
import {
  entityTag,
  LongTag,
  longTagOf,
  TAGGED_AT_ONCE_BYTES_MAX,
  tagListHas,
  tagOf,
} from "./entity_tag.ts";
import { leasedResponse, readLease } from "./lease_parameters.ts";
import { percentDecode } from "./percent_decoding.ts";
import { bodyProblem, commandProblem, problem } from "./problem.ts";
import { type PutOptions, readPutOptions } from "./put_options.ts";
import { applyQuery, DELETE_OPTIONS } from "./query_options.ts";
import { andThen, type Answer, type RequestContext } from "./request_context.ts";
import { headerOf } from "../../runtime/request_parts.ts";
import { contentLength } from "./content_length.ts";
import type { BodyFailure, Uploads } from "./uploads.ts";
import {
  CONDITION_FAILED,
  valueHeaders,
  valueResponse,
  withheldResponse,
} from "./value_response.ts";
import { READ_PLAIN } from "../../session.ts";

export const KEY_ROUTE = "/v1/keys/{key}";
const KEY_OFFSET = KEY_ROUTE.indexOf("{");
const NO_SUCH_KEY = "the key does not exist";
/** The result of `matchingCondition()` for a value longer than TAGGED_AT_ONCE_BYTES_MAX. */
const TOO_LONG_TO_COMPARE = "long";
const decoder = new TextDecoder();
/** PTTL's reply for a key without a TTL. */
const NO_TTL = -1;

/** A decoded key. A key without percent signs needs no decoding, and stays a string. */
type Key = string | Uint8Array;
/** Whether the value with this ETag may be changed. */
type Condition = (tag: string) => boolean;

/** Selects the request's database, and returns its key or the refusal. */
function selectKey(c: RequestContext, unsupported?: readonly string[]): Key | Response {
  const { url, pathStart } = c, queryStart = url.indexOf("?", pathStart);
  const text = url.slice(pathStart + KEY_OFFSET, queryStart < 0 ? url.length : queryStart);
  const key = text.includes("%") ? percentDecode(text) : text;
  if (key === null) return problem("bad-request", "invalid percent-encoding");
  return applyQuery(c, unsupported) ?? key;
}

function queryOf({ url }: RequestContext): string {
  const start = url.indexOf("?");
  return start < 0 ? "" : url.slice(start + 1);
}

/** Runs commands that are exempt from the cache rules for reads. */
function run(c: RequestContext, commands: readonly Command[]): Promise<ReplyValue[]> {
  c.session.readMode = READ_PLAIN;
  return c.run(commands);
}

export function getKey(c: RequestContext): Answer {
  const isHead = c.request.method === "HEAD", single = isHead ? null : getSingle(c);
  if (single !== null) return single;
  const key = selectKey(c), query = queryOf(c);
  if (key instanceof Response) return key;
  const lease = isHead || query === "" ? null : readLease(query);
  if (typeof lease === "string") return problem("bad-request", lease);
  if (lease !== null) return getLease(c, key, lease);
  const { runner, writers } = c.tools, writer = writers.takeRaw();
  if (isHead) c.session.readMode = READ_PLAIN;
  c.session.readsTtlWithValue = true;
  // The reads of a batch are validated together, so both see one state. GET comes first, because it
  // may wait.
  return andThen(runner.run(c.session, [["GET", key], ["PTTL", key]], writer), () => {
    const answer = readResponse(c, writer, isHead);
    writers.releaseRaw(writer);
    return answer;
  });
}

/** Answers without a batch if the rest of the URL is a plain key with a short value. */
function getSingle(c: RequestContext): Response | null {
  const { runner } = c.tools, found = c.lookUp(c.pathStart + KEY_OFFSET);
  if (found === UNSURE) return null;
  if (found === MISSING) return problem("key-not-found", NO_SUCH_KEY);
  if (found === REJECTED) return commandProblem(runner.single.error);
  const { bytes, start, end, expiresAtMs, nowMs } = runner.single;
  const leftMs = expiresAtMs === 0 ? NO_TTL : expiresAtMs - nowMs;
  const response = valueResponse(c.request, bytes, start, end, false, leftMs);
  if (response.status === 200) c.countSent(end - start);
  return response;
}

function readResponse(
  c: RequestContext,
  writer: RawWriter,
  isHead: boolean,
): Answer {
  const { out, number } = writer, source = writer.takeSource();
  if (writer.errorText !== null) return commandProblem(writer.errorText);
  if (writer.isNil) return problem("key-not-found", NO_SUCH_KEY);
  if (source !== null && source.lengthBytes > TAGGED_AT_ONCE_BYTES_MAX) {
    return largeResponse(c, source, isHead, number);
  }
  // A value that is not sent from the store is entirely in the writer's current chunk.
  const bytes = source === null ? out.bytes : sourceBytes(source);
  const end = source === null ? out.position : bytes.length;
  const response = valueResponse(c.request, bytes, 0, end, isHead, number);
  if (response.status === 200 && !isHead) c.countSent(end);
  return response;
}

/** Answers a GET that may take a lease, or wait for a value. */
async function getLease(
  c: RequestContext,
  key: Key,
  options: readonly string[],
): Promise<Response> {
  const [head, state, value, token, leftMs] = await run(c, [
    ["GETLEASE", key, ...options],
  ]);
  c.tools.runner.forget(c.session);
  if (head instanceof ErrorValue) return commandProblem(head.text);
  const response = await leasedValue(c, value, Number(leftMs));
  return leasedResponse(response, decoder.decode(state as Uint8Array), Number(token));
}

function leasedValue(c: RequestContext, value: ReplyValue, leftMs: number): Answer {
  if (value === null) return problem("key-not-found", NO_SUCH_KEY);
  if (value instanceof SourceValue && value.source.lengthBytes > TAGGED_AT_ONCE_BYTES_MAX) {
    return largeResponse(c, value.source, false, leftMs);
  }
  const bytes = value instanceof SourceValue ? sourceBytes(value.source) : value as Uint8Array;
  c.countSent(bytes.length);
  return valueResponse(c.request, bytes, 0, bytes.length, false, leftMs);
}

async function largeResponse(
  c: RequestContext,
  source: ValueSource,
  isHead: boolean,
  leftMs: number,
): Promise<Response> {
  const tag = await longTagOf(source), withheld = withheldResponse(c.request, tag, leftMs);
  if (withheld !== null) {
    source.release();
    return withheld;
  }
  const headers = valueHeaders(tag, leftMs);
  headers.push(["content-length", String(source.lengthBytes)]);
  if (!isHead) {
    const body = c.tools.downloads.stream(sourcePieces(source), () => source.release());
    return new Response(body, { headers });
  }
  source.release();
  return new Response(null, { headers });
}

export async function putKey(c: RequestContext): Promise<Response> {
  const key = selectKey(c);
  if (key instanceof Response) return key;
  const options = readPutOptions(queryOf(c), c.request);
  if (typeof options === "string") return problem("bad-request", options);
  const { runner, uploads, services } = c.tools;
  const { valueBytesMax } = services.settings, { keyBytesMax } = services.config;
  if (key.length > keyBytesMax) {
    return problem(
      "bad-request",
      `the key is too long: ${key.length} bytes, at most ${keyBytesMax}`,
    );
  }
  const lengthBytes = contentLength(c.request);
  if (lengthBytes > valueBytesMax) return bodyProblem("body-too-large", valueBytesMax);
  // A long value is received directly into the store, and hashed as it arrives.
  const isLong = lengthBytes > TAGGED_AT_ONCE_BYTES_MAX;
  const freed = isLong ? c.tools.engine.prepareUpload(lengthBytes) : null;
  if (freed !== null) await awaitInRuntime(freed);
  const block = isLong ? runner.stage(c.session, ["SET", key], lengthBytes) : null;
  const longTag = new LongTag();
  try {
    const body = block === null
      ? await c.readBody(valueBytesMax)
      : await fill(block, uploads, c.request, longTag);
    if (typeof body === "string") {
      return bodyProblem(body, valueBytesMax);
    }
    const tag = body instanceof Uint8Array ? tagOf(body) : longTag.end();
    return await store(c, key, body, tag, options);
  } finally {
    block?.discard();
  }
}

async function store(
  c: RequestContext,
  key: Key,
  body: Uint8Array<ArrayBuffer> | StagedBlock,
  tag: string,
  { args, ifMatch }: PutOptions,
): Promise<Response> {
  const headers = { etag: tag };
  const isWanted: Condition = (tag) => tagListHas(ifMatch!, tag, false);
  const condition = ifMatch === null ? [] : await matchingCondition(c, key, isWanted);
  if (condition instanceof Response) return condition;
  if (condition === TOO_LONG_TO_COMPARE) {
    const refused = await changeLongValue(c, key, isWanted, ["SET", key, body, ...args]);
    return refused ?? new Response(null, { status: 204, headers });
  }
  const [exists, stored] = await run(c, [
    // Checks whether the key exists. Unlike EXISTS, this counts neither a hit nor a miss.
    ["OBJECT", "REFCOUNT", key],
    ["SET", key, body, ...args, ...condition],
  ]);
  if (stored instanceof ErrorValue) return commandProblem(stored.text);
  if (stored === null) return problem("condition-failed", CONDITION_FAILED);
  return new Response(null, { status: exists === 1 ? 204 : 201, headers });
}

/**
 * Reads the value and checks its ETag. Returns the SET option that makes a change conditional on
 * that value, TOO_LONG_TO_COMPARE if the value is too long for that, or the refusal.
 */
async function matchingCondition(
  c: RequestContext,
  key: Key,
  isWanted: Condition,
): Promise<Argument[] | typeof TOO_LONG_TO_COMPARE | Response> {
  const [value] = await run(c, [["GET", key]]);
  if (value instanceof ErrorValue) return commandProblem(value.text);
  if (value instanceof SourceValue && value.source.lengthBytes > TAGGED_AT_ONCE_BYTES_MAX) {
    value.source.release();
    return TOO_LONG_TO_COMPARE;
  }
  const bytes = value instanceof SourceValue ? sourceBytes(value.source) : value;
  if (bytes instanceof Uint8Array && bytes.length > TAGGED_AT_ONCE_BYTES_MAX) {
    return TOO_LONG_TO_COMPARE;
  }
  if (!(bytes instanceof Uint8Array) || !isWanted(entityTag(bytes))) {
    return problem("condition-failed", CONDITION_FAILED);
  }
  return ["IFEQ", bytes];
}

/**
 * Changes a key whose value is too long to compare under the lock. The key is watched while its
 * ETag is computed. Returns null, or the refusal.
 */
async function changeLongValue(
  c: RequestContext,
  key: Key,
  isWanted: Condition,
  change: Command,
): Promise<Response | null> {
  const { runner } = c.tools;
  try {
    const [, value] = await run(c, [["WATCH", key], ["GET", key]]);
    if (value instanceof ErrorValue) return commandProblem(value.text);
    // The value may have been replaced or deleted meanwhile.
    const tag = value instanceof SourceValue
      ? await longTagOf(value.source).finally(() => value.source.release())
      : value instanceof Uint8Array
      ? tagOf(value)
      : null;
    if (tag === null || !isWanted(tag)) return problem("condition-failed", CONDITION_FAILED);
    const replies = await run(c, [["MULTI"], change, ["EXEC"]]);
    for (const reply of replies) {
      if (reply instanceof ErrorValue) return commandProblem(reply.text);
    }
    return replies.at(-1) === null ? problem("condition-failed", CONDITION_FAILED) : null;
  } finally {
    runner.forget(c.session);
  }
}

export async function deleteKey(c: RequestContext): Promise<Response> {
  const key = selectKey(c, DELETE_OPTIONS);
  if (key instanceof Response) return key;
  const ifMatch = headerOf(c.request, "if-match"),
    ifNoneMatch = headerOf(c.request, "if-none-match");
  const isAny = ifMatch === null || ifMatch.trim() === "*";
  if (!isAny || ifNoneMatch !== null) {
    const [exists] = await run(c, [["OBJECT", "REFCOUNT", key]]);
    if (exists === null && ifMatch === null) return problem("key-not-found", NO_SUCH_KEY);
    return await deleteIf(c, key, (tag) =>
      (isAny || tagListHas(ifMatch, tag, false)) &&
      (ifNoneMatch === null || !tagListHas(ifNoneMatch, tag, true)));
  }
  const [count] = await run(c, [["DEL", key]]);
  if (count instanceof ErrorValue) return commandProblem(count.text);
  if (count === 1) return new Response(null, { status: 204 });
  return ifMatch === null
    ? problem("key-not-found", NO_SUCH_KEY)
    : problem("condition-failed", CONDITION_FAILED);
}

async function deleteIf(c: RequestContext, key: Key, isWanted: Condition): Promise<Response> {
  const condition = await matchingCondition(c, key, isWanted);
  if (condition instanceof Response) return condition;
  if (condition === TOO_LONG_TO_COMPARE) {
    const refused = await changeLongValue(c, key, isWanted, ["DEL", key]);
    return refused ?? new Response(null, { status: 204 });
  }
  // A conditional SET with an expiry time in the past deletes the key.
  const [removed] = await run(c, [["SET", key, "", ...condition, "PXAT", "1"]]);
  if (removed instanceof ErrorValue) return commandProblem(removed.text);
  if (removed === null) return problem("condition-failed", CONDITION_FAILED);
  return new Response(null, { status: 204 });
}

/** Receives a body into a block of its declared length. */
async function fill(
  block: StagedBlock,
  uploads: Uploads,
  request: Request,
  tag: LongTag,
): Promise<StagedBlock | BodyFailure> {
  let filled = 0;
  const failure = await uploads.receive(request, (chunk) => {
    if (filled + chunk.length > block.lengthBytes) return "body-too-large";
    tag.add(chunk);
    fillPieces(block, filled, chunk);
    filled += chunk.length;
    return null;
  });
  if (failure !== null) return failure;
  // Reject a short body, because the rest of the block would expose the bytes of other values.
  return filled === block.lengthBytes ? block : "bad-request";
}
