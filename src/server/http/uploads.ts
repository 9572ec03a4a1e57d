// Receives request bodies within memory limits, and ends uploads that stall.
import { grown } from "../../bytes/grown_array.ts";
import { HTTP_BODY_BYTES_START, OUT_OF_LINE_BYTES_MIN } from "../../limits.ts";
import { COUNTER } from "../../telemetry/metrics.ts";
import type { Turns } from "../loop_turns.ts";
import type { ProblemName } from "./problem.ts";
import { wholeText } from "../../runtime/request_parts.ts";
import { BodyEnd } from "./body_end.ts";
import { contentLength } from "./content_length.ts";

export type BodyFailure = Extract<
  ProblemName,
  "body-too-large" | "body-timeout" | "unavailable" | "bad-request"
>;

/** The failure of a cancelled HTTP/2 request, whose body seems to end; see body_end.ts. */
const CUT_SHORT: BodyFailure = "bad-request";

interface UploadsOptions {
  readonly counters: Float64Array;
  readonly turns: Turns;
  /** The limit for this worker's incomplete bodies. One body of the largest size always fits. */
  bytesMax(): number;
}

interface Upload {
  /** Sweeps since the last bytes arrived. */
  idleSweeps: number;
  readonly end: (failure: BodyFailure) => void;
  previous: Upload;
  next: Upload;
}

/** Removes an upload from its list. Idempotent. */
function unlink(upload: Upload): void {
  upload.previous.next = upload.next;
  upload.next.previous = upload.previous;
  upload.previous = upload.next = upload;
}

export class Uploads {
  readonly #options: UploadsOptions;
  /**
   * Pending uploads, in a circular linked list, which is cheaper than a Set that changes
   * constantly.
   */
  readonly #listHead: Upload;
  #scratch = new Uint8Array(0);

  constructor(options: UploadsOptions) {
    this.#options = options;
    const ring = { idleSweeps: 0, end: () => {} } as unknown as Upload;
    ring.next = ring.previous = ring;
    this.#listHead = ring;
  }

  /**
   * Returns the body if it is short and has arrived. Otherwise returns null, and `read()` must be
   * used.
   */
  takeText(request: Request): string | null {
    const lengthBytes = contentLength(request);
    if (lengthBytes < 0 || lengthBytes >= OUT_OF_LINE_BYTES_MIN) return null;
    const text = wholeText(request, lengthBytes);
    if (text !== null) this.#options.counters[COUNTER.bytesIn] += lengthBytes;
    return text;
  }

  /** Reads a body of at most `bytesMax` bytes. */
  read(request: Request, bytesMax: number): Promise<Uint8Array<ArrayBuffer> | BodyFailure> {
    const lengthBytes = contentLength(request);
    if (lengthBytes > bytesMax) return Promise.resolve("body-too-large");
    // Avoids `request.body`, which creates a stream and doubles the cost of a request.
    if (lengthBytes >= 0 && lengthBytes < OUT_OF_LINE_BYTES_MIN) {
      this.#options.counters[COUNTER.bytesIn] += lengthBytes;
      return this.#withStallTimeout(request.bytes())
        .then((body) => typeof body !== "string" && body.length < lengthBytes ? CUT_SHORT : body);
    }
    return this.#gather(request, lengthBytes, bytesMax);
  }

  async #gather(
    request: Request,
    lengthBytes: number,
    bytesMax: number,
  ): Promise<Uint8Array<ArrayBuffer> | BodyFailure> {
    if (request.body === null) return new Uint8Array(0);
    const { counters } = this.#options;
    let bytes = new Uint8Array(lengthBytes >= 0 ? lengthBytes : HTTP_BODY_BYTES_START);
    if (!this.#reserveInput(bytes.length)) return "unavailable";
    let filled = 0;
    const failure = await this.receive(request, (chunk) => {
      if (filled + chunk.length > bytesMax) return "body-too-large";
      if (filled + chunk.length > bytes.length) {
        const size = Math.min(bytesMax, Math.max(filled + chunk.length, bytes.length * 2));
        if (!this.#reserveInput(size - bytes.length)) return "unavailable";
        bytes = grown(bytes.subarray(0, filled), size);
      }
      bytes.set(chunk, filled);
      filled += chunk.length;
      return null;
    });
    counters[COUNTER.inputBytesNow] -= bytes.length;
    return failure ?? bytes.subarray(0, filled);
  }

  /**
   * Passes each piece of the body to `take`, until `take` refuses a piece. Returns null on success.
   * `take` must copy what it needs, because the next piece overwrites this one.
   */
  async receive(
    request: Request,
    take: (chunk: Uint8Array) => BodyFailure | null,
  ): Promise<BodyFailure | null> {
    if (request.body === null) return null;
    const { counters, turns } = this.#options, reader = request.body.getReader();
    const end = new BodyEnd(request, contentLength(request));
    let receivedBytes = 0;
    for (;;) {
      const next = await this.#withStallTimeout(reader.read());
      let failure: BodyFailure | null = null;
      if (typeof next === "string") failure = next;
      else if (next.done) return await end.isPremature(receivedBytes) ? CUT_SHORT : null;
      else {
        receivedBytes += next.value.length;
        counters[COUNTER.bytesIn] += next.value.length;
        failure = take(this.#moveToScratch(next.value));
      }
      if (failure === null) {
        if (turns.isDue) await turns.wait();
        continue;
      }
      // A client that is still sending gets the response, and then the connection closes.
      reader.cancel().catch(() => {});
      return failure;
    }
  }

  /**
   * Copies a piece and frees it, because the garbage collector would let 20 MB of pieces accumulate.
   * Callers create views, which a buffer must not have when it is detached; see mapped_bytes.ts.
   */
  #moveToScratch(piece: Uint8Array<ArrayBuffer>): Uint8Array {
    const { length } = piece;
    if (length > this.#scratch.length) this.#scratch = new Uint8Array(piece.buffer.byteLength);
    this.#scratch.set(piece);
    piece.buffer.transfer(0);
    return this.#scratch.subarray(0, length);
  }

  /** Call at regular intervals. Ends uploads that received nothing for `sweepsMax` calls. */
  sweep(sweepsMax: number): void {
    for (let upload = this.#listHead.next; upload !== this.#listHead;) {
      const next = upload.next;
      if (++upload.idleSweeps > sweepsMax) upload.end("body-timeout");
      upload = next;
    }
  }

  #withStallTimeout<Value>(pending: Promise<Value>): Promise<Value | BodyFailure> {
    return new Promise((resolve) => {
      const ring = this.#listHead;
      const upload: Upload = {
        idleSweeps: 0,
        previous: ring,
        next: ring.next,
        end: (failure) => {
          unlink(upload);
          resolve(failure);
        },
      };
      ring.next.previous = upload;
      ring.next = upload;
      pending.then((value) => {
        unlink(upload);
        resolve(value);
        // The client has disconnected.
      }, () => upload.end("bad-request"));
    });
  }

  #reserveInput(bytes: number): boolean {
    const { counters, bytesMax } = this.#options;
    if (counters[COUNTER.inputBytesNow] + bytes > bytesMax()) return false;
    counters[COUNTER.inputBytesNow] += bytes;
    return true;
  }
}
