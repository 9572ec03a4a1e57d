// Parses the requests of one connection with llhttp in its strict mode.
//
// llhttp pauses after each head and each body, so the connection decides when the next part is
// parsed. The callbacks only note offsets. A complete head is decoded once, and cut at them.
import { latin1 } from "../../bytes/latin1.ts";
import { NO_BYTES } from "../messages/body_source.ts";
import { INPUT_BYTES_MAX, Llhttp, OK, PAUSED } from "../messages/llhttp.ts";
import { ProxyError } from "../messages/proxy_error.ts";
import { REQUEST_HEAD_BYTES_MAX, REQUEST_HEADERS_MAX } from "../resources/proxy_limits.ts";
import { HeadSpans } from "./head_spans.ts";
import { type Http1Head, http1Head, type ListenerOrigin } from "./http1_head.ts";
import { LineEnds, mayBeLowerCaseMethod, mayHaveBareLf, methodOf } from "./lenient_head.ts";
import { RecentHead } from "./recent_head.ts";

const PAUSED_AT_HTTP2 = 23;
const LINE_FEED = 10;
const CARRIAGE_RETURN = 13;
/** Valid in a target, but not in a method or version. */
const TILDE = 126;
const LOWER_CASE_A = 97;
const LOWER_CASE_BIT = 32;
const LOWER_CASE_METHOD_BYTES_MAX = 4;

/** The head that gets the callbacks. Null in a body, whose trailers are dropped. */
let current: HeadSpans | null = null;
/** The address that offset 0 of that head would have. */
let baseAt = 0;
const llhttp = new Llhttp({
  wasm_on_message_begin: () => OK,
  wasm_on_url: (_, at, size) => current!.onTarget(at - baseAt, size),
  wasm_on_header_field: (_, at, size) => current?.onName(at - baseAt, size) ?? OK,
  wasm_on_header_value: (_, at, size) => current?.onValue(at - baseAt, size) ?? OK,
  wasm_on_headers_complete(_parser, _status, _upgrade, keepsAlive) {
    current!.keepsAlive = keepsAlive === 1;
    return PAUSED;
  },
  wasm_on_message_complete: () => PAUSED,
});
const { api } = llhttp;

/** Its methods throw a `ProxyError` for invalid input. It must not parse again after that. */
export class RequestParser {
  /** Whether a head has been returned, and its message has not ended. */
  isInBody = false;
  /** The connection drops this while it is idle. */
  recent: RecentHead | null = null;
  readonly #pointer = llhttp.allocate("request");
  #spans: HeadSpans | null = null;
  #input: Uint8Array = NO_BYTES;
  /** Null if the current head must end its lines with CRLF. */
  #lineEnds: LineEnds | null = null;

  constructor(readonly origin: ListenerOrigin) {}

  get isInHead(): boolean {
    return this.#spans !== null;
  }

  /** The bytes that have been added, but not parsed. */
  get unparsed(): Uint8Array {
    return this.#input;
  }

  /** Appends input. The parser may refer to it until `retain()`. */
  add(input: Uint8Array): void {
    const before = this.#input;
    this.#input = input;
    if (before.length === 0) return;
    this.#input = new Uint8Array(before.length + input.length);
    this.#input.set(before);
    this.#input.set(input, before.length);
  }

  /** Copies the unparsed input, so that the caller can reuse its buffer. */
  retain(): void {
    if (this.#input.length > 0) this.#input = this.#input.slice();
  }

  /** Returns the next head, or null if it is incomplete. "http2" stands for that preface. */
  parseHead(): Http1Head | "http2" | null {
    if (this.#spans === null) this.#skipEmptyLines();
    if (this.#input.length === 0) return null;
    if (this.#spans === null) {
      this.#lineEnds = mayHaveBareLf(this.#input[0]) ? new LineEnds() : null;
    }
    return this.#lineEnds === null ? this.#parseStrictly() : this.#parseLines(this.#lineEnds);
  }

  #parseLines(lineEnds: LineEnds): Http1Head | "http2" | null {
    let head: Http1Head | "http2" | null = null;
    while (head === null && this.#input.length > 0) {
      const input = this.#input;
      const count = input.indexOf(LINE_FEED) + 1 || input.length;
      this.#input = lineEnds.corrected(input.subarray(0, count));
      head = this.#parseStrictly();
      this.#input = input;
      this.#consume(count);
    }
    return head;
  }

  #parseStrictly(): Http1Head | "http2" | null {
    this.#spans ??= HeadSpans.take();
    const spans = this.#spans;
    const input = this.#load(REQUEST_HEAD_BYTES_MAX - spans.lengthBytes);
    const isMasked = !spans.hasRequestLine && maskRequestLine(input, spans);
    current = spans;
    baseAt = llhttp.inputAt - spans.lengthBytes;
    const code = llhttp.execute(this.#pointer, input.length);
    const usedBytes = code === OK ? input.length : llhttp.usedBytes(this.#pointer);
    this.#consume(usedBytes);
    if (code === PAUSED_AT_HTTP2) return "http2";
    if (code !== OK && code !== PAUSED) throw this.#error();
    if (code === PAUSED && spans.lengthBytes === 0 && !isMasked) {
      return this.#endHead(spans, llhttp.text(baseAt, baseAt + usedBytes));
    }
    spans.keep(input.subarray(0, usedBytes));
    const { bytes, lengthBytes } = spans;
    if (code === PAUSED) return this.#endHead(spans, latin1(bytes.subarray(0, lengthBytes)));
    if (lengthBytes < REQUEST_HEAD_BYTES_MAX) return null;
    const limit = `${REQUEST_HEAD_BYTES_MAX / 1024} KiB`;
    throw spans.hasRequestLine
      ? new ProxyError("headersTooLarge", `the request's URL and headers exceed ${limit}`)
      : new ProxyError("urlTooLong", `the request's URL exceeds ${limit}`);
  }

  /** Returns the next bytes of the body, if any. They are valid until any parser is used again. */
  parseBody(bytesMax: number = INPUT_BYTES_MAX): Uint8Array {
    const { length } = this.#load(bytesMax);
    current = null;
    const code = llhttp.execute(this.#pointer, length);
    if (code !== OK && code !== PAUSED) throw this.#error();
    this.#consume(code === OK ? length : llhttp.usedBytes(this.#pointer));
    if (code === PAUSED) {
      // This also declines any upgrade.
      api.llhttp_reset(this.#pointer);
      this.isInBody = false;
    }
    return llhttp.body;
  }

  free(): void {
    api.llhttp_free(this.#pointer);
  }

  /** Some clients send an empty line after a body. It must not start the deadline of a head. */
  #skipEmptyLines(): void {
    const input = this.#input;
    let count = 0;
    while (
      count < input.length && (input[count] === CARRIAGE_RETURN || input[count] === LINE_FEED)
    ) {
      count++;
    }
    if (count > 0) this.#consume(count);
  }

  /** Copies the start of the input to llhttp, and returns it. */
  #load(bytesMax: number): Uint8Array {
    const input = this.#input.length > bytesMax ? this.#input.subarray(0, bytesMax) : this.#input;
    llhttp.bytes.set(input, llhttp.inputAt);
    return input;
  }

  #consume(count: number): void {
    this.#input = count === this.#input.length ? NO_BYTES : this.#input.subarray(count);
  }

  #endHead(spans: HeadSpans, text: string): Http1Head {
    const parsed = this.recent?.match(text) ?? this.#readHead(spans, text);
    const head = this.#lineEnds?.checked(parsed) ?? parsed;
    api.llhttp_resume(this.#pointer);
    HeadSpans.release(spans);
    this.#spans = null;
    this.isInBody = true;
    if (head.lengthBytes <= 0) this.parseBody(0);
    // llhttp sees no body in an upgrade whose "chunked" ends with a tab, for example.
    if (this.isInBody === (head.lengthBytes === 0)) {
      throw new ProxyError("invalid", "the request has an ambiguous Transfer-Encoding");
    }
    return head;
  }

  #readHead(spans: HeadSpans, text: string): Http1Head {
    const head = http1Head({
      method: methodOf(text),
      target: text.slice(spans.targetStart, spans.targetEnd),
      protocol: text.slice(spans.targetEnd + 1, text.indexOf("\r", spans.targetEnd)),
      lines: spans.linesOf(text),
      keepsAlive: spans.keepsAlive,
    }, this.origin);
    this.recent = RecentHead.of(text, head);
    return head;
  }

  #error(): ProxyError {
    return this.#spans?.hasTooManyHeaders
      ? new ProxyError("headersTooLarge", `the request has over ${REQUEST_HEADERS_MAX} headers`)
      : new ProxyError("invalid", `the request is ${llhttp.errorText(this.#pointer)}`);
  }
}

/**
 * Replaces the bytes that llhttp has no option to accept in its copy of a request line, and returns
 * whether there were any: a method in lower case, and UTF-8, which curl sends in a query as it is.
 */
function maskRequestLine(input: Uint8Array, spans: HeadSpans): boolean {
  let isMasked = false;
  let at = 0;
  for (; at < input.length && input[at] !== LINE_FEED; at++) {
    const byte = input[at];
    const offset = spans.lengthBytes + at;
    const isInMethod = offset < LOWER_CASE_METHOD_BYTES_MAX && byte >= LOWER_CASE_A &&
      mayBeLowerCaseMethod(byte, offset);
    if (byte < 128 && !isInMethod) continue;
    llhttp.bytes[llhttp.inputAt + at] = isInMethod ? byte - LOWER_CASE_BIT : TILDE;
    isMasked = true;
  }
  spans.hasRequestLine = at < input.length;
  return isMasked;
}
