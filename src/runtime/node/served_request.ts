// The part of `Request` that the server's handlers use, on a stream of `node:http` or `node:http2`.
//
// Node's own class would normalize the URL, refuse some methods and hosts that the handlers answer
// themselves, and create a stream and a signal for each request.
import { isUtf8 } from "node:buffer";
import type { Readable } from "node:stream";

type Bytes = Uint8Array<ArrayBuffer>;

/** The key under which request_parts.ts finds `header()`, `headerList` and `consumeTextBody()`. */
export const INNER_REQUEST: unique symbol = Symbol("request");

export class ServedRequest
  implements Pick<Request, "method" | "url" | "body" | "bytes" | "signal"> {
  /** Null if there is no body, or after `discardBody()`. */
  #input: Readable | null;
  #body: ReadableStream<Bytes> | undefined;
  #departure: AbortController | undefined;
  #hasLeft = false;
  #onInput: (() => void) | null = null;
  #wake: (() => void) | null = null;

  /**
   * `headerList` has names in lower case. `ownsPieces` says that nothing else uses the memory of the
   * input's pieces.
   */
  constructor(
    readonly method: string,
    readonly url: string,
    readonly headerList: [string, string][],
    input: Readable | null,
    readonly ownsPieces: boolean,
  ) {
    this.#input = method === "GET" || method === "HEAD" ? null : input;
  }

  get [INNER_REQUEST](): this {
    return this;
  }

  header(name: string): string | null {
    let joined: string | null = null;
    for (const line of this.headerList) {
      if (line[0] !== name) continue;
      joined = joined === null ? line[1] : `${joined}${name === "cookie" ? ";" : ","} ${line[1]}`;
    }
    return joined;
  }

  /** Node's `Headers` would load its whole HTTP client, and take 5 % of a command's CPU time. */
  get headers(): Pick<Headers, "get" | "has"> & Iterable<[string, string]> {
    return {
      get: (name) => this.header(name.toLowerCase()),
      has: (name) => this.header(name.toLowerCase()) !== null,
      [Symbol.iterator]: () => this.headerList.values(),
    };
  }

  get signal(): AbortSignal {
    this.#departure ??= new AbortController();
    if (this.#hasLeft) this.#departure.abort();
    return this.#departure.signal;
  }

  /** Each piece has a buffer of its own, which the reader may detach. */
  get body(): ReadableStream<Bytes> | null {
    if (this.#input === null) return this.#body ?? null;
    this.#body ??= new ReadableStream<Bytes>(
      {
        pull: async (controller) => {
          const piece = await this.#nextPiece();
          if (piece === null) return controller.close();
          const isWhole = this.ownsPieces && piece.length === piece.buffer.byteLength;
          controller.enqueue(new Uint8Array(isWhole ? piece.buffer.transfer() : piece));
        },
      },
      { highWaterMark: 0 },
    );
    return this.#body;
  }

  /** Takes a body that has a Content-Length, or returns null if part of it has yet to arrive. */
  consumeTextBody(): string | null {
    if (this.#input?.readableLength !== Number(this.header("content-length"))) return null;
    const bytes = this.#input.read();
    // The caller takes an empty text for invalid UTF-8.
    return bytes !== null && isUtf8(bytes) ? bytes.toString() : "";
  }

  /** The body must have a Content-Length, which the caller has checked. */
  async bytes(): Promise<Bytes> {
    if (this.#input === null) return new Uint8Array(0);
    const length = this.header("content-length");
    if (length === null) throw new Error("a body without a length must be read as a stream");
    // A list of tiny pieces would take many times their length.
    const bytes = new Uint8Array(Number(length));
    for (let filled = 0; filled < bytes.length;) {
      const piece = await this.#nextPiece();
      if (piece === null) throw new Error("the request's body is incomplete");
      bytes.set(piece, filled);
      filled += piece.length;
    }
    return bytes;
  }

  /** Call it if the client leaves before the end of the response. */
  leave(): void {
    this.#hasLeft = true;
    this.#wake?.();
    this.#departure?.abort();
  }

  /** Fails further reads, so that the caller can let the input flow. */
  discardBody(): void {
    if (this.#onInput !== null) this.#input?.off("readable", this.#onInput);
    this.#input = null;
    this.#wake?.();
  }

  async #nextPiece(): Promise<Bytes | null> {
    while (true) {
      const input = this.#input;
      // Node also ends the input of an HTTP/2 stream that was reset.
      if (input === null || this.#hasLeft) throw new Error("the request has ended");
      const piece = input.read();
      if (piece !== null || input.readableEnded) return piece;
      if (this.#onInput === null) {
        this.#onInput = () => this.#wake?.();
        input.on("readable", this.#onInput).on("end", this.#onInput);
      }
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
    }
  }
}

/** Returns the pairs of Node's `rawHeaders`, with names in lower case, and without pseudo-headers. */
export function headerLines(raw: readonly string[]): [string, string][] {
  const lines: [string, string][] = [];
  for (let i = 0; i < raw.length; i += 2) {
    if (!raw[i].startsWith(":")) lines.push([raw[i].toLowerCase(), raw[i + 1]]);
  }
  return lines;
}
