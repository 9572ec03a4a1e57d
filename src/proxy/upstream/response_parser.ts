// Parses the responses of one connection with llhttp, the parser of Node.js.
import { Buffer } from "node:buffer";
import { Llhttp, OK, PAUSED, REFUSED, withoutTrailingBlanks } from "../messages/llhttp.ts";
import { type Header, headerValue, returnedHeaders, without } from "../messages/proxy_headers.ts";
import { ANSWER_HEAD_BYTES_MAX, ANSWER_HEADERS_MAX } from "../resources/proxy_limits.ts";
import type { AnswerHead } from "./upstream.ts";

const DECODED_BYTES_MIN = 256;
const SKIP_BODY = 1;
const REPEATED_LENGTH = 4, INVALID_LENGTH = 11;
const LENIENCIES = [
  "chunked_length",
  "keep_alive",
  "optional_cr_before_lf",
  "spaces_after_chunk_size",
];

/** The parser that gets the callbacks. */
let current: ResponseParser | null = null;
const llhttp = new Llhttp({
  wasm_on_message_begin: () => OK,
  wasm_on_url: () => OK,
  wasm_on_header_field: (_, at, size) => current?.onHeaderPart(0, at, size) ?? OK,
  wasm_on_header_value: (_, at, size) => current?.onHeaderPart(1, at, size) ?? OK,
  wasm_on_headers_complete: (_, status, _upgrade, keeps) => current!.onHead(status, keeps === 1),
  wasm_on_message_complete: () => current!.head === null ? OK : PAUSED,
});
const { api } = llhttp;
/** A decoded part of the current input, so that one call decodes several headers. */
let decoded = "", decodedAt = 0;

export class ResponseParser {
  /** The head of the final response, once it is complete. */
  head: AnswerHead | null = null;
  isComplete = false;
  /** Whether the server keeps the connection, and there is no doubt where the response ends. */
  isReusable = true;
  /** Whether the server has announced that it closes the connection after this response. */
  isLast = false;
  /** The last Keep-Alive header, or "". */
  keepAlive = "";
  error: Error | null = null;
  readonly #pointer = llhttp.allocate("response");
  #isHeadRequest = false;
  #lines: Header[] = [];
  #lastPart = 1;
  #headBytes = 0;

  constructor() {
    for (const name of LENIENCIES) api[`llhttp_set_lenient_${name}`](this.#pointer, 1);
  }

  /** Prepares for the response to a request. */
  begin(method: string): void {
    api.llhttp_reset(this.#pointer);
    this.#isHeadRequest = method === "HEAD";
    this.head = null;
    this.isComplete = false;
  }

  /** Returns the body's bytes in `input`, joined. They are valid until any parser is used again. */
  parse(input: Uint8Array): Uint8Array {
    const code = execute(this, this.#pointer, input);
    if (code !== OK) {
      const usedBytes = llhttp.usedBytes(this.#pointer);
      this.isComplete = code === PAUSED;
      this.isReusable &&= this.isComplete && usedBytes === input.length;
      const isLengthError = code === REPEATED_LENGTH || code === INVALID_LENGTH;
      if (isLengthError && this.#resumeInLength()) return this.parse(input.subarray(usedBytes));
      if (!this.isComplete) this.error ??= new Error(llhttp.errorText(this.#pointer));
    }
    return llhttp.body;
  }

  free(): void {
    api.llhttp_free(this.#pointer);
  }

  /** Takes a piece of a name (0) or a value (1). Trailers are dropped. */
  onHeaderPart(part: 0 | 1, at: number, size: number): number {
    if (this.head !== null) return OK;
    const lines = this.#lines, text = textOf(at, size);
    if (part < this.#lastPart) lines.push(["", ""]);
    lines[lines.length - 1][part] += part === 0 ? text.toLowerCase() : text;
    this.#lastPart = part;
    this.#headBytes += size;
    const fits = this.#headBytes <= ANSWER_HEAD_BYTES_MAX && lines.length <= ANSWER_HEADERS_MAX;
    return fits ? OK : this.#refuse("message head is too large");
  }

  onHead(status: number, keepsAlive: boolean): number {
    const lines = this.#lines;
    this.#lines = [];
    this.#headBytes = 0;
    if (status >= 100 && status < 200 && status !== 101) return SKIP_BODY;
    for (const line of lines) line[1] = withoutTrailingBlanks(line[1]);
    let headers = returnedHeaders(lines), lengthBytes = Infinity;
    const length = headers.find(([name]) => name === "content-length");
    const isChunked = headerValue(lines, "transfer-encoding") !== undefined;
    if (length !== undefined && isChunked) {
      headers = without(headers, "content-length");
      this.isReusable = false;
    } else if (length !== undefined) {
      const digits = /^(\d+)(?:[ \t]*,[ \t]*\1)*$/.exec(length[1])?.[1];
      if (digits === undefined) return this.#refuse("invalid content-length parsed");
      length[1] = digits;
      lengthBytes = Number(digits);
    }
    const hasBody = !this.#isHeadRequest && status !== 204 && status !== 304;
    // A faulty server may still send a body that it has announced.
    const announcesBody = isChunked || length !== undefined && lengthBytes > 0;
    this.keepAlive = headerValue(lines, "keep-alive") ?? "";
    this.isLast = !keepsAlive;
    this.isReusable &&= keepsAlive && (hasBody || !announcesBody);
    const isCloseDelimited = hasBody && api.llhttp_message_needs_eof(this.#pointer) === 1;
    this.head = { status, headers, lengthBytes: hasBody ? lengthBytes : 0, isCloseDelimited };
    return hasBody ? OK : SKIP_BODY;
  }

  #refuse(reason: string): number {
    this.error = new Error(reason);
    return REFUSED;
  }

  /**
   * Restarts llhttp inside an ordinary header, with the framing so far, because it has no option to
   * accept a repeated Content-Length (RFC 9110, 8.6). `onHead()` compares the values.
   */
  #resumeInLength(): boolean {
    const length = parseInt(headerValue(this.#lines, "content-length") ?? "");
    if (Number.isNaN(length) || headerValue(this.#lines, "transfer-encoding")) return false;
    const status = api.llhttp_get_status_code(this.#pointer);
    const start = `HTTP/1.1 ${status} \r\ncontent-length: ${length}\r\nx: x`;
    api.llhttp_reset(this.#pointer);
    return execute(null, this.#pointer, Buffer.from(start)) === OK;
  }
}

function execute(parser: ResponseParser | null, pointer: number, input: Uint8Array): number {
  current = parser;
  decoded = "";
  decodedAt = 0;
  llhttp.bytes.set(input, llhttp.inputAt);
  return llhttp.execute(pointer, input.length);
}

function textOf(at: number, size: number): string {
  if (at + size > decodedAt + decoded.length) {
    decoded = llhttp.text(at, at + Math.max(size, DECODED_BYTES_MIN));
    decodedAt = at;
  }
  return decoded.slice(at - decodedAt, at - decodedAt + size);
}
