// `fetch` without an abort signal or a stream reader, through Deno's internals.
//
// A signal ties the request to weak references, so only a full collection frees it. A reader
// allocates 64 KiB for every piece, even for one token. Here a request is cancelled by closing its
// handle, and its body is read from its resource. Otherwise the public API is used.
import { runtimeCore } from "./core.ts";

type Bytes = Uint8Array<ArrayBuffer>;

/** A body of unknown length starts with a short buffer, because it may be a stream of tokens. */
const SHORT_BUFFER_BYTES = 4096, LONG_BUFFER_BYTES = 65_536;
const ENDED = Promise.resolve(null);

/** Cleared if this version of `fetch` opens no resource that would cancel it. */
let hasCancelHandles = typeof runtimeCore?.createCancelHandle === "function";
/** The key under which a body has its resource, once a body has been seen. */
let backingKey: symbol | undefined;

export class CancellableFetch {
  readonly response: Promise<Response>;
  readonly #abort = hasCancelHandles ? null : new AbortController();
  /** The handle that cancels the request, and later the body's resource. IDs are never reused. */
  #resource: number | undefined;
  /** Kept, because the runtime closes the resource of a stream that is garbage. */
  #body: ReadableStream<Bytes> | null = null;
  #reader: ReadableStreamDefaultReader<Bytes> | null = null;
  #buffer: Bytes | null = null;
  #bufferBytes = SHORT_BUFFER_BYTES;
  #leftBytes = Infinity;

  /** Call it in a microtask, so that no other code can open a resource meanwhile. */
  constructor(url: string, init: RequestInit & { client: Deno.HttpClient }) {
    if (this.#abort !== null) init.signal = this.#abort.signal;
    const before = hasCancelHandles ? unusedResourceId() : 0;
    this.response = fetch(url, init);
    // The handle is the last resource that `fetch` opens. It opens none if it rejects the request.
    const last = hasCancelHandles ? unusedResourceId() - 1 : 0;
    if (last > before) this.#resource = last;
  }

  /** Prepares `read()`. `lengthBytes` is the body's length, or Infinity if that is unknown. */
  open({ body }: Response, lengthBytes: number): void {
    if (this.#resource === undefined) hasCancelHandles = false;
    this.#body = body;
    this.#leftBytes = body === null ? 0 : lengthBytes;
    if (lengthBytes !== Infinity) this.#bufferBytes = LONG_BUFFER_BYTES;
    this.#resource = body === null ? undefined : resourceOf(body);
    if (this.#resource === undefined) this.#reader = this.#body?.getReader() ?? null;
  }

  /** Resolves to the next piece, which the caller owns. Null is the end, or follows `close()`. */
  read(): Promise<Bytes | null> {
    if (this.#reader !== null) return this.#reader.read().then(({ value }) => value ?? null);
    if (this.#leftBytes === 0) return ENDED;
    const buffer = this.#buffer ??= new Uint8Array(Math.min(this.#bufferBytes, this.#leftBytes));
    return runtimeCore!.read(this.#resource!, buffer).then((count) => {
      this.#leftBytes -= count;
      if (count < buffer.length) return count === 0 ? null : buffer.slice(0, count);
      this.#buffer = null;
      this.#bufferBytes = LONG_BUFFER_BYTES;
      return buffer;
    });
  }

  /** Ends the request in any state. */
  close(): void {
    this.#abort?.abort();
    // After the headers, `fetch` sometimes ignores its signal.
    this.#reader?.cancel().catch(() => {});
    if (this.#resource !== undefined) runtimeCore!.tryClose(this.#resource);
  }
}

/** Returns an ID above those of all earlier resources, and below those of all later ones. */
function unusedResourceId(): number {
  const id = runtimeCore!.createCancelHandle!();
  runtimeCore!.tryClose(id);
  return id;
}

function resourceOf(body: ReadableStream): number | undefined {
  if (runtimeCore === null) return undefined;
  backingKey ??= Object.getOwnPropertySymbols(body)
    .find(({ description }) => description === "[[resourceBacking]]");
  return backingKey && (body as unknown as Record<symbol, { rid?: number }>)[backingKey]?.rid;
}
