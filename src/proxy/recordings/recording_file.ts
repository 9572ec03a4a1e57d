// The JSON file of one recorded request and its answer, in UTF-8.
//
//   { "format": "mayfly-recording", "version": 1, "sequence": 2, "replaces": 3,
//     "request": { "method": "GET", "url": "/v1/batches/7", "headers": {}, "text": [] },
//     "response": { "status": 200, "headers": { "content-type": "text/plain" }, "text": ["ok"] } }
//
// A body is a list of strings to be joined, even if it is JSON. Formatters respell numbers and sort
// members, and git converts line ends, but neither changes the value of a string. A binary answer
// is in `base64` instead of `text`. The request is stored as it is matched; see `request_text.ts`.
// A URL in an answer that leads back to the proxy has the origin `http://proxy.invalid`.
//
// `sequence` orders the answers to equal requests. An inference request has none, unless it changes
// state or names a temperature above 0. A file without one counts as the first.
//
// `replaces` is optional, and keeps tests from getting each other's IDs. If one of three equal
// requests is recorded again, its file replaces all three and has `"replaces": 3`. The next run
// with `--proxy-record` then records all three again.
//
// `digests` is optional, and tells the file from others whose requests differ only in masked text; see
// `secret_digests.ts`. Such a file has version 2, because a reader must not ignore the field.
import { isUtf8 } from "node:buffer";
import type { Bytes } from "../messages/body_source.ts";
import { isObject, parseJson } from "../messages/json_spans.ts";
import { type Header, headerValue } from "../messages/proxy_headers.ts";
import type { Digests } from "./secret_digests.ts";

/** A request without its credentials, and without the parts that matching ignores. */
export interface RecordedRequest {
  readonly method: string;
  /** The path and query that the client sent to the proxy. */
  readonly url: string;
  readonly headers: readonly Header[];
  readonly text: string;
}

export interface RecordedAnswer {
  readonly status: number;
  readonly headers: Header[];
  readonly body: Bytes;
}

export interface Recording {
  /** The rank among the answers to equal requests, from 1. It is 0 if all get the same answer. */
  readonly sequence: number;
  /** The length of the sequence that this one has replaced, if its answers issue IDs, or else 0. */
  readonly replaces: number;
  /** Empty unless another file has the same masked request. */
  readonly digests: Digests;
  readonly request: RecordedRequest;
  readonly response: RecordedAnswer;
}

const FORMAT = "mayfly-recording", VERSION = 2;
const LINE_END = /\n(?![\r\n])/g;
/** Ends a line after each member, but keeps the numbers of a vector together. */
const MEMBER_END = /\n(?! {0,64}[-\d])|, ?(?=\{?"[\w-]{1,64}":)/g;
/** A body that is longer than this has longer lines, which bounds their number. */
const LINES_MAX = 2 ** 16;
// deno-lint-ignore no-control-regex
const CONTROL_CHARACTER = /[\0-\x08\x0e-\x1a]/;
const TOKEN = /^[\w!#$%&'*+.^`|~-]+$/, HEADER_VALUE = /^[\t -~\x80-\xff]*$/;
const encoder = new TextEncoder(), decoder = new TextDecoder("utf-8", { ignoreBOM: true });

/** Decodes UTF-8. Returns null for binary data. */
export function textOf(bytes: Uint8Array): string | null {
  const text = isUtf8(bytes) ? decoder.decode(bytes) : null;
  return text === null || CONTROL_CHARACTER.test(text) ? null : text;
}

export function formatRecording(recording: Recording): string {
  const { sequence, replaces, digests, request, response } = recording;
  const text = textOf(response.body);
  const isJson = /^application\/json\b/i.test(headerValue(response.headers, "content-type") ?? "");
  const file = {
    format: FORMAT,
    version: digests.length > 0 ? VERSION : 1,
    ...sequence > 0 && { sequence },
    ...replaces > 1 && { replaces },
    ...digests.length > 0 && { digests },
    request: {
      method: request.method,
      url: request.url,
      headers: Object.fromEntries(request.headers),
      text: linesOf(request.text, MEMBER_END),
    },
    response: {
      status: response.status,
      headers: Object.fromEntries(response.headers),
      ...text === null
        ? { base64: response.body.toBase64() }
        : { text: linesOf(text, isJson ? MEMBER_END : LINE_END) },
    },
  };
  return `${JSON.stringify(file, null, 2)}\n`;
}

/** Throws an error that says what is wrong with the file, without quoting it. */
export function parseRecording(bytes: Uint8Array): Recording {
  if (!isUtf8(bytes)) throw new Error("it is not UTF-8 text");
  const text = decoder.decode(bytes).trim(), file = parseJson(text);
  if (file === undefined) throw new Error(syntaxProblem(text));
  if (!isObject(file) || file.format !== FORMAT) throw new Error("it is not a mayfly recording");
  const { version, sequence = 0, replaces = 0, digests = [], request, response } = file;
  expect(isInteger(version, 1, Infinity), "version");
  if (version > VERSION) throw new Error(`its format version ${version} needs a newer mayfly`);
  expect(isInteger(sequence, 0, 2 ** 32), "sequence");
  expect(isInteger(replaces, 0, 2 ** 32), "replaces");
  expect(Array.isArray(digests) && digests.every(isShortDigest), "digests");
  expect(isObject(request), "request");
  expect(isObject(response), "response");
  const { method, url } = request, { status } = response;
  expect(typeof method === "string" && TOKEN.test(method), "request.method");
  expect(typeof url === "string" && url.startsWith("/"), "request.url");
  expect(isInteger(status, 200, 599), "response.status");
  return {
    sequence,
    replaces,
    digests,
    request: {
      method,
      url,
      headers: readHeaders(request.headers, "request.headers"),
      text: readText(request.text, "request.text"),
    },
    response: {
      status,
      headers: readHeaders(response.headers, "response.headers"),
      body: readBody(response),
    },
  };
}

function linesOf(text: string, lineEnd: RegExp): string[] {
  const lines: string[] = [], lengthMin = Math.floor(text.length / LINES_MAX);
  for (let start = 0; start < text.length;) {
    lineEnd.lastIndex = start + lengthMin;
    const end = lineEnd.test(text) ? lineEnd.lastIndex : text.length;
    lines.push(text.slice(start, end));
    start = end;
  }
  return lines;
}

function syntaxProblem(text: string): string {
  if (text === "") return "it is empty";
  if (/^version \S+git-lfs/.test(text)) return "it is a Git LFS pointer";
  return /^[<=>]{7}/m.test(text) ? "it has merge conflict markers" : "it is not valid JSON";
}

function readHeaders(headers: unknown, field: string): Header[] {
  expect(isObject(headers), field);
  return Object.entries(headers).map(([name, value]): Header => {
    expect(TOKEN.test(name) && typeof value === "string" && HEADER_VALUE.test(value), field);
    return [name.toLowerCase(), value];
  }).sort(([a], [b]) => a < b ? -1 : 1);
}

function readText(lines: unknown, field: string): string {
  expect(Array.isArray(lines) && lines.every((line) => typeof line === "string"), field);
  return lines.join("");
}

function readBody({ text, base64 }: Record<string, unknown>): Bytes {
  if (typeof base64 !== "string") return encoder.encode(readText(text, "response.text"));
  try {
    return Uint8Array.fromBase64(base64);
  } catch {
    expect(false, "response.base64");
  }
}

function isShortDigest(value: unknown): value is string {
  return typeof value === "string" && /^[\da-f]{0,64}$/.test(value);
}

function isInteger(value: unknown, min: number, max: number): value is number {
  return typeof value === "number" && Number.isInteger(value) && value >= min && value <= max;
}

function expect(isValid: boolean, field: string): asserts isValid {
  if (!isValid) throw new Error(`its field ${field} is missing or invalid`);
}
