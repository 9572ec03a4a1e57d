// A request body for `fetch` that is streamed, and yet is sent with a Content-Length.
//
// `fetch` drops that header, and sends a `ReadableStream` in chunks. But it takes the length of a
// `Blob` from `size`, and its bytes from `stream()`.
import { noteFallback } from "./fallbacks.ts";

type Stream = ReadableStream<Uint8Array<ArrayBuffer>>;

class StreamedBlob extends Blob {
  readonly #stream: Stream;
  readonly #lengthBytes: number;

  constructor(stream: Stream, lengthBytes: number) {
    super();
    this.#stream = stream;
    this.#lengthBytes = lengthBytes;
  }

  override get size(): number {
    return this.#lengthBytes;
  }

  override stream(): Stream {
    return this.#stream;
  }
}

let isSupported: boolean | undefined;

/**
 * Returns a body of `lengthBytes`, which must be positive, or null if this version of Deno would
 * ignore the stream. `fetch` never sends such a body twice.
 */
export function streamedBlob(stream: Stream, lengthBytes: number): Blob | null {
  isSupported ??= usesStream();
  if (!isSupported) noteFallback("fetch-bodies");
  return isSupported ? new StreamedBlob(stream, lengthBytes) : null;
}

function usesStream(): boolean {
  const stream: Stream = new ReadableStream();
  return new Response(new StreamedBlob(stream, 1)).body === stream;
}
