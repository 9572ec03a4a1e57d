// GET /get and POST /put: a minimal JSON API, whose texts and status codes are fixed by existing
// clients.
import { quotedBytes } from "../../bytes/json_text.ts";
import { MISSING, REJECTED, SINGLE_KEY_AT, UNSURE } from "../../engine/single_read.ts";
import { HLD_TEXT_BYTES_MAX, HTTP_JSON_BYTES_MAX } from "../../limits.ts";
import type { RawWriter } from "../../protocol/raw_writer.ts";
import { asciiText } from "../../runtime/byte_text.ts";
import { type Header, quickResponse } from "../../runtime/response_parts.ts";
import type { Command, PlainPutter } from "../command_runner.ts";
import { exceedsBytes } from "./argument_size.ts";
import { quotedSource, quotedText } from "./json/json_body.ts";
import { JSON_INIT } from "./json/json_reply.ts";
import { reserveParsing } from "./json/json_request.ts";
import { putPlainEntry } from "./json/plain_bodies.ts";
import { parsePut, type PutBody } from "./json/put_body.ts";
import { formDecode, queryParameter } from "./percent_decoding.ts";
import { bodyProblem, commandProblem } from "./problem.ts";
import { applyQuery, READ_OPTIONS, WRITE_OPTIONS } from "./query_options.ts";
import { andThen, type Answer, type BodyText, type RequestContext } from "./request_context.ts";
import { FRESH } from "./value_response.ts";

const JSON_TYPE: Header = ["content-type", "application/json"];
const TEXT_HEADERS = { "content-type": "text/plain;charset=UTF-8" };
const STORED = '{"status":"OK","message":"Key inserted/updated successfully."}';
const HEAD = '{"status":"OK","key":"';
/**
 * The JSON between key and value. It exactly fills the gap that `SingleReader` leaves between them
 * in its buffer.
 */
const JSON_MIDDLE = '","value":"';
const END = '"}';
const NOT_FOUND = '{"status":"ERROR","message":"Key not found."}';
const GET_PREFIX = "/get?key=";

export const unsupported = () =>
  new Response("Unsupported request", { status: 404, headers: TEXT_HEADERS });
const badRequest = (text = "Bad request") =>
  new Response(text, { status: 400, headers: TEXT_HEADERS });

/**
 * Caps a size limit for keys or values at the limit of `--text-dialect hld`, if that dialect is on.
 */
function dialectLimit({ tools }: RequestContext, bytesMax: number): number {
  const isHld = tools.services.config.textDialect === "hld";
  return isHld ? Math.min(HLD_TEXT_BYTES_MAX, bytesMax) : bytesMax;
}

/** GET /get?key= */
export function get(c: RequestContext): Answer {
  const { url, pathStart, tools: { runner, writers, services } } = c;
  const keyBytesMax = dialectLimit(c, services.config.keyBytesMax),
    keyAt = pathStart + GET_PREFIX.length;
  if (url.length - keyAt <= keyBytesMax && url.startsWith(GET_PREFIX, pathStart)) {
    const response = getSingle(c, keyAt);
    if (response !== null) return response;
  }
  const text = queryParameter(url, "key");
  if (text === null || text === "") return badRequest("Key parameter is required");
  // Decoding costs as much as the lookup, so a plain key stays a string.
  const key = text.includes("%") || text.includes("+") ? formDecode(text) : text;
  if (key.length > keyBytesMax) return badRequest();
  const refusal = url.includes("&") ? applyQuery(c, READ_OPTIONS) : null;
  if (refusal !== null) return refusal;
  const writer = writers.takeRaw();
  return andThen(runner.run(c.session, [["GET", key]], writer), () => {
    const response = valueResponse(c, key, writer);
    writers.releaseRaw(writer);
    return response;
  });
}

/** Answers without a batch if the rest of the URL is a plain key with a short value. */
function getSingle(c: RequestContext, keyAt: number): Response | null {
  const { runner } = c.tools, found = c.lookUp(keyAt);
  if (found === UNSURE) return null;
  if (found === MISSING) return json(c, NOT_FOUND);
  if (found === REJECTED) return commandProblem(runner.single.error);
  const { bytes, start, end, isPlain } = runner.single;
  if (!isPlain) {
    const value = quotedBytes(bytes.subarray(start, end), false);
    return json(c, `${HEAD}${c.url.slice(keyAt)}","value":${value}}`);
  }
  // Write the JSON around the key and the value in their buffer, which is faster than joining five
  // strings.
  putAscii(bytes, SINGLE_KEY_AT - HEAD.length, HEAD);
  putAscii(bytes, start - JSON_MIDDLE.length, JSON_MIDDLE);
  putAscii(bytes, end, END);
  return json(c, asciiText(bytes, SINGLE_KEY_AT - HEAD.length, end + END.length));
}

function valueResponse(c: RequestContext, key: string | Uint8Array, writer: RawWriter): Response {
  const { out } = writer, source = writer.takeSource();
  if (writer.errorText !== null) return commandProblem(writer.errorText);
  if (writer.isNil) return json(c, NOT_FOUND);
  const name = typeof key === "string" ? JSON.stringify(key) : quotedBytes(key, false);
  const head = `{"status":"OK","key":${name},"value":`;
  const body = source === null
    ? `${head}${quotedText(out.bytes, 0, out.position)}}`
    : quotedSource(source, head, "}", c.tools.downloads);
  return typeof body === "string"
    ? json(c, body)
    : new Response(body, { headers: [JSON_TYPE, FRESH] });
}

function json(c: RequestContext, text: string): Response {
  // Count one byte per character, because the exact UTF-8 length is costly to compute.
  c.countSent(text.length);
  return quickResponse(text, [JSON_TYPE, FRESH]);
}

/** POST /put, PUT /put */
export function put(c: RequestContext): Answer {
  return applyQuery(c, WRITE_OPTIONS) ?? andThen(c.readText(), (text) => store(c, text));
}

function store(c: RequestContext, text: BodyText): Answer {
  if (typeof text !== "string") {
    return text?.failure === "unavailable"
      ? bodyProblem(text.failure, HTTP_JSON_BYTES_MAX)
      : badRequest();
  }
  const { runner, writers, services: { config, settings } } = c.tools, writer = writers.takeRaw();
  const keyBytesMax = dialectLimit(c, config.keyBytesMax),
    valueBytesMax = dialectLimit(c, settings.valueBytesMax);
  const putPlain: PlainPutter = (batch, text) =>
    putPlainEntry(batch, text, keyBytesMax, valueBytesMax);
  let waiting = runner.runPlain(c.session, text, writer, putPlain, plainCommandOf);
  if (waiting === undefined) {
    const refusal = reserveParsing(c, text), entry = refusal === null ? parsePut(text) : null;
    if (
      entry === null || exceedsBytes(entry.key, keyBytesMax) ||
      exceedsBytes(entry.value, valueBytesMax)
    ) {
      writers.releaseRaw(writer);
      return refusal?.status === 503 ? refusal : badRequest();
    }
    waiting = runner.run(c.session, [commandOf(entry)], writer);
  }
  return andThen(waiting, () => {
    const error = writer.errorText;
    writers.releaseRaw(writer);
    // An ERR reply is the client's fault: its key or value is too long, or its TTL is out of range.
    if (error !== null) return error.startsWith("ERR ") ? badRequest() : commandProblem(error);
    c.countSent(STORED.length);
    return new Response(STORED, JSON_INIT);
  });
}

function commandOf({ key, value, ttl }: PutBody): Command {
  return ttl === undefined
    ? ["SET", key, value]
    : ["SET", key, value, "PX", String(Math.ceil(ttl * 1000))];
}

const plainCommandOf = (text: string) => commandOf(parsePut(text)!);

function putAscii(bytes: Uint8Array, at: number, text: string): void {
  for (let i = 0; i < text.length; i++) bytes[at + i] = text.charCodeAt(i);
}
