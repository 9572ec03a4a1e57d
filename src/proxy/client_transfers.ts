// Receives request bodies and sends response bodies, and ends those whose client has stalled.
import { HTTP_BODY_BYTES_START, HTTP_STALL_MS_MAX } from "../limits.ts";
import { IdMap } from "../runtime/id_map.ts";
import { wholeBytes } from "../runtime/request_parts.ts";
import { ownedResponse } from "../runtime/response_parts.ts";
import { awaitInRuntime, noteRuntimeWork } from "../runtime/runtime_work.ts";
import { COUNTER } from "../telemetry/metrics.ts";
import { contentLength } from "../server/http/content_length.ts";
import { AnswerCut } from "../server/http/http_handler.ts";
import { type AnswerSource, type Piece, sourceOf } from "./answer_source.ts";
import {
  type BodySource,
  type Bytes,
  gather,
  NO_BYTES,
  partsReader,
  totalBytes,
} from "./body_source.ts";
import { BLOCK_BYTES, type BufferBudget, type Charge, freePiece } from "./buffer_budget.ts";
import { ProxyError } from "./proxy_error.ts";
import { CACHED_BYTES_MAX, PIECE_BYTES_MAX } from "./proxy_limits.ts";
import type { ProxyAnswer } from "./proxy_parts.ts";
import { type Sweep, SWEEP_MS, type Swept } from "./sweep.ts";
import { pooledBytes } from "../bytes/pooled_arrays.ts";

interface Transfer {
  /**
   * The number of sweeps that the transfer has waited for the client, or -1 while it waits for the
   * server.
   */
  idleSweeps: number;
  end(): void;
}

const IDLE_SWEEPS_MAX = HTTP_STALL_MS_MAX / SWEEP_MS;
/** A longer body does not wait for buffers, because sending it takes several uncounted copies. */
const QUEUED_BODY_BYTES_MAX = 4 * 2 ** 20;
const STATUSES_WITHOUT_BODY: readonly number[] = [204, 205, 304];

export class ClientTransfers implements Swept {
  sweepIndex = -1;
  readonly #counters: Float64Array;
  readonly #budget: BufferBudget;
  readonly #open = new IdMap<Transfer>();
  #lastId = 0;

  constructor(counters: Float64Array, budget: BufferBudget, readonly sweep: Sweep) {
    this.#budget = budget;
    this.#counters = counters;
  }

  get openCount(): number {
    return this.#open.size;
  }

  /**
   * Returns the whole body, or a source if it has to be streamed. A body of known length is read
   * whole even if it passes through, so that a slow client does not occupy the model server.
   */
  readBody(
    request: Request,
    mayBeCached: boolean,
    charge: Charge,
  ): Bytes | BodySource | Promise<Bytes | BodySource> {
    if (request.method === "GET" || request.method === "HEAD") return NO_BYTES;
    const lengthBytes = contentLength(request);
    const wholeBytesMax = this.#budget.isSpent ? HTTP_BODY_BYTES_START : PIECE_BYTES_MAX;
    if (lengthBytes >= 0 && lengthBytes <= wholeBytesMax) {
      charge.add(lengthBytes);
      this.#counters[COUNTER.bytesIn] += lengthBytes;
      // `request.body` would double the cost of a request.
      return wholeBytes(request) ?? this.#awaitClient(request.bytes());
    }
    if (request.body === null) return new Uint8Array(0);
    const source = this.#receive(request.body, lengthBytes);
    const isStreamed = lengthBytes < 0 ? !mayBeCached : lengthBytes > CACHED_BYTES_MAX;
    if (isStreamed) return source;
    const isQueued = mayBeCached && lengthBytes <= QUEUED_BODY_BYTES_MAX;
    return Promise.resolve(isQueued && charge.reserve(Math.max(0, lengthBytes) + BLOCK_BYTES))
      .then(() => gather(source, charge, CACHED_BYTES_MAX)).finally(() => charge.endReserve());
  }

  #receive(body: ReadableStream<Bytes>, lengthBytes: number): BodySource {
    const reader = body.getReader();
    return {
      lengthBytes: lengthBytes < 0 ? undefined : lengthBytes,
      read: async () => {
        const piece = (await this.#awaitClient(reader.read())).value ?? null;
        this.#counters[COUNTER.bytesIn] += piece?.length ?? 0;
        return piece;
      },
      close: () => void reader.cancel().catch(() => {}),
    };
  }

  /** Builds the response. Calls `onEnd` once, when the response no longer needs the body's memory. */
  respond({ status, headers, body }: ProxyAnswer, onEnd: () => void): Response {
    if (STATUSES_WITHOUT_BODY.includes(status)) {
      if ("next" in body) body.close();
      onEnd();
      return new Response(null, { status, headers });
    }
    if ("next" in body) return new Response(this.#send(body, onEnd), { status, headers });
    const lengthBytes = totalBytes(body);
    if (lengthBytes <= BLOCK_BYTES) {
      const buffer = pooledBytes(lengthBytes);
      if (body.length === 1) buffer.set(body[0]);
      else partsReader(body)(buffer);
      const response = status === 200
        ? ownedResponse(buffer, headers)
        : new Response(buffer, { status, headers });
      onEnd();
      this.#counters[COUNTER.bytesOut] += lengthBytes;
      return response;
    }
    headers.push(["content-length", `${lengthBytes}`]);
    return new Response(this.#send(sourceOf(body), onEnd), { status, headers });
  }

  /**
   * Returns a response body that takes each piece from `source` when the client is ready for it. If
   * the source fails, the connection is aborted, because the SDKs take a clean end for success.
   */
  #send(source: AnswerSource, onEnd: () => void): ReadableStream<Bytes> {
    let controller: ReadableStreamDefaultController<Bytes>;
    const handed: Bytes[] = [];
    const close = (): boolean => {
      noteRuntimeWork();
      if (!this.#open.delete(id)) return false;
      source.close();
      onEnd();
      return true;
    };
    const transfer: Transfer = {
      idleSweeps: 0,
      end: () => close() && controller.error(new AnswerCut()),
    };
    const deliver = (piece: Piece) => {
      if (piece === "cut") return transfer.end();
      if (piece === "end") return void (close() && controller.close());
      if (!this.#open.has(id)) return;
      transfer.idleSweeps = 0;
      this.#counters[COUNTER.bytesOut] += piece.length;
      handed.push(piece);
      controller.enqueue(piece);
      noteRuntimeWork();
    };
    const id = this.#add(transfer);
    return new ReadableStream<Bytes>({
      start: (started) => void (controller = started),
      pull: () => {
        if (transfer.idleSweeps < 0) return;
        transfer.idleSweeps = -1;
        // The runtime reads one piece ahead of the one that it sends.
        if (handed.length > 1) freePiece(handed.shift()!);
        source.next(deliver);
      },
      cancel: () => void close(),
    }, { highWaterMark: 0 });
  }

  onSweep(): void {
    if (this.#open.size === 0) this.sweep.delete(this);
    for (const transfer of this.#open) {
      if (transfer.idleSweeps >= 0 && ++transfer.idleSweeps > IDLE_SWEEPS_MAX) transfer.end();
    }
  }

  endAll(): void {
    for (const transfer of this.#open) transfer.end();
  }

  #add(transfer: Transfer): number {
    this.#open.set(++this.#lastId, transfer);
    this.sweep.add(this);
    return this.#lastId;
  }

  #awaitClient<Value>(pending: Promise<Value>): Promise<Value> {
    const { promise, resolve, reject } = Promise.withResolvers<Value>();
    const end = () => reject(new ProxyError("uploadTimeout", "the request body is incomplete"));
    const transfer: Transfer = { idleSweeps: 0, end };
    const id = this.#add(transfer);
    pending.then(resolve, end);
    return awaitInRuntime(promise).finally(() => this.#open.delete(id));
  }
}
