// The part of `Response` that the server uses, and how it is sent.
//
// It replaces Node's own class, which turns each body into a stream and hides its length.
import { Buffer } from "node:buffer";
import type { Writable } from "node:stream";
import type { RequestHandlers } from "../http_handlers.ts";
import type { ServedRequest } from "./served_request.ts";

type Bytes = Uint8Array<ArrayBuffer>;
type Line = readonly string[];

/** How long the rest of a request's body is read and discarded, so that no reset cuts the response. */
export const LINGER_MS_MAX = 10_000;

const JSON_TYPE = ["content-type", "application/json"];
const TEXT_TYPE: Line = ["content-type", "text/plain;charset=UTF-8"];
export const STATUSES_WITHOUT_BODY: readonly number[] = [204, 304];

/** The bytes behind the streams of `body`, so that a copy of a response keeps its length. */
const streamedBytes = new WeakMap<ReadableStream<Bytes>, Bytes>();

type PieceLimit = (lengthBytes: number) => number;

export class ServedResponse implements Pick<Response, "status" | "headers" | "body"> {
  readonly status: number;
  /** Null if there is no body. */
  readonly content: Bytes | ReadableStream<Bytes> | null;
  /** Node checks the lines when it sends them, so `Headers` are created only on demand. */
  #headers: Line[] | Headers;

  constructor(
    body: string | Bytes | Blob | ReadableStream<Bytes> | null = null,
    { status = 200, headers = [] }: ResponseInit = {},
  ) {
    this.status = status;
    const lines = Symbol.iterator in headers ? [...headers] as Line[] : Object.entries(headers);
    this.#headers = lines.map(([name, value]) => [name.toLowerCase(), value]);
    if (typeof body === "string") {
      if (!this.#headers.some(([name]) => name === TEXT_TYPE[0])) this.#headers.push(TEXT_TYPE);
      this.content = Buffer.from(body);
    } else if (body instanceof Uint8Array) this.content = Buffer.from(body);
    else if (body === null) this.content = null;
    else this.content = "stream" in body ? body.stream() : streamedBytes.get(body) ?? body;
  }

  static json(value: unknown): ServedResponse {
    return new ServedResponse(JSON.stringify(value), { headers: [JSON_TYPE] });
  }

  get headers(): Headers {
    if (Array.isArray(this.#headers)) this.#headers = new Headers(this.#headers as string[][]);
    return this.#headers;
  }

  get body(): ReadableStream<Bytes> | null {
    if (!(this.content instanceof Uint8Array)) return this.content;
    const stream = ReadableStream.from([this.content]);
    streamedBytes.set(stream, this.content);
    return stream;
  }

  /** Returns names and values in turn, with the body's length if it is known. */
  rawHeaders(method: string, omitted: ReadonlySet<string> | null): string[] {
    const { content, status } = this;
    const raw: string[] = [];
    let length: string | null = null;
    for (const [name, value] of this.#headers) {
      if (name === "content-length") length = value;
      else if (!omitted?.has(name)) raw.push(name, value);
    }
    const isSized = content === null || content instanceof Uint8Array;
    if (isSized && !STATUSES_WITHOUT_BODY.includes(status)) {
      if (method !== "HEAD" || length === null) length = `${content?.length ?? 0}`;
    }
    if (length !== null) raw.push("content-length", length);
    return raw;
  }

  /** Whether a body follows the headers. */
  hasBodyFor(method: string): boolean {
    return this.content !== null && method !== "HEAD" &&
      !STATUSES_WITHOUT_BODY.includes(this.status);
  }

  /** Tells a stream's source that the body will not be sent. */
  discard(): void {
    if (!(this.content instanceof Uint8Array)) this.content?.cancel().catch(() => {});
  }
}

/** Returns the handler's response, or else that to its error. */
export async function responseTo(
  request: ServedRequest,
  handlers: RequestHandlers,
): Promise<ServedResponse> {
  try {
    return await handlers.onRequest(request as unknown as Request) as unknown as ServedResponse;
  } catch (error) {
    return handlers.onError(error) as unknown as ServedResponse;
  }
}

/**
 * Sends a response, unless `output` is closed. `sendHead` throws if a header is invalid, and the
 * response to that error is sent instead. `pieceBytes` limits the writes of a body of a given length.
 */
export function sendResponse(
  response: ServedResponse,
  method: string,
  output: Writable,
  handlers: RequestHandlers,
  sendHead: (response: ServedResponse) => void,
  pieceBytes: PieceLimit = () => Infinity,
): void {
  if (output.destroyed) return response.discard();
  let sent = response;
  try {
    sendHead(sent);
  } catch (error) {
    sent.discard();
    sent = handlers.onError(error) as unknown as ServedResponse;
    sendHead(sent);
  }
  const { content } = sent;
  if (!sent.hasBodyFor(method)) {
    sent.discard();
    output.end();
  } else if (!(content instanceof Uint8Array)) {
    sendStream(content!, output, handlers, pieceBytes).catch((error) => output.destroy(error));
  } else if (content.length <= pieceBytes(content.length)) output.end(content);
  else void writePieces(content, output, pieceBytes).then((isSent) => isSent && output.end());
}

/** Writes each piece after the last has been written. Returns false if `output` has failed. */
async function writePieces(
  bytes: Uint8Array,
  output: Writable,
  limit: PieceLimit,
): Promise<boolean> {
  const pieceBytes = limit(bytes.length);
  for (let at = 0; at < bytes.length && !output.destroyed; at += pieceBytes) {
    const piece = bytes.subarray(at, at + pieceBytes);
    if (output.writableEnded || await new Promise<unknown>((done) => output.write(piece, done))) {
      output.destroy();
    }
  }
  return !output.destroyed;
}

/**
 * Reads a piece only when the last has been written. That bounds the memory, and lets the source
 * detach the piece's buffer, which Node does not copy.
 */
async function sendStream(
  stream: ReadableStream<Bytes>,
  output: Writable,
  handlers: RequestHandlers,
  pieceBytes: PieceLimit,
): Promise<void> {
  const reader = stream.getReader();
  output.once("close", () => reader.cancel().catch(() => {}));
  // The source may fail while a client that does not read blocks a write.
  reader.closed.catch((error) => {
    output.destroy(new Error("the body has failed", { cause: error }));
    handlers.onError(error);
  });
  while (true) {
    const next = await reader.read().catch(() => null);
    if (next === null || output.destroyed || output.writableEnded) return;
    if (next.done) return void output.end();
    if (!await writePieces(next.value, output, pieceBytes)) return;
  }
}
