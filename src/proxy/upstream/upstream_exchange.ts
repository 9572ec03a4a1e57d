// One request to a model server, on any transport: its deadlines, statistics and single ending.
import type { ProxyRoute } from "../../config/proxy_settings.ts";
import { telemetry } from "../../runtime/active_span.ts";
import { keepClassOf, KEPT_BYTES_MAX } from "../../runtime/kept_classes.ts";
import { runtimeWork } from "../../runtime/runtime_work.ts";
import { type BodySource, type Bytes, NO_BYTES } from "../messages/body_source.ts";
import { CrossedClose, ProxyError } from "../messages/proxy_error.ts";
import { headerValue, without } from "../messages/proxy_headers.ts";
import type { ProxyStatistics, UpstreamFailure } from "../outcomes/proxy_statistics.ts";
import { type Purpose, runsModel } from "../outcomes/request_purpose.ts";
import { UPSTREAM_SILENCE_MS_MAX } from "../resources/proxy_limits.ts";
import type { Sweep, Swept } from "../resources/sweep.ts";
import { BodyDecoder } from "./body_decoder.ts";
import { CallSpan } from "./call_span.ts";
import type { Encoding } from "./decompression.ts";
import { failureReason } from "./failure_reason.ts";
import { hasRequestBody } from "./request_head.ts";
import type { Breakage, Transport, TransportUser } from "./transport.ts";
import type { AnswerHead, AnswerSink, Exchange, UpstreamRequest } from "./upstream.ts";
import type { UpstreamOrigin } from "./upstream_origin.ts";
import { routeIndexOf } from "./upstream_url.ts";

/** A call that is cancelled after this silence counts as a timeout, or a hung model would not show. */
const HUNG_MS = 10_000;
/** So many answers are read in long pieces even while memory is contended, which saves CPU. */
const LONG_PIECE_EXCHANGES_MAX = 64;
const SILENT = "has sent nothing for too long";
const UNACCEPTED = "accepted no connection within --proxy-connect-timeout";

/** What the exchanges of one worker share. */
export interface ExchangeHost {
  readonly via: string;
  readonly routes: readonly ProxyRoute[];
  readonly running: UpstreamExchange[];
  readonly sweep: Sweep;
  readonly statistics: Pick<ProxyStatistics, "upstreamAnswered" | "upstreamFailed">;
  readonly connectMsMax: number;
  isMemoryContended?(): boolean;
  /** Reports an exception of a sink. */
  logError(error: unknown): void;
}

export class UpstreamExchange implements Exchange, TransportUser, Swept {
  sweepIndex = -1;
  readonly request: UpstreamRequest;
  readonly via: string;
  readonly body: TransportUser["body"];
  readonly isRepeatable: boolean;
  readonly routeIndex: number;
  readonly purpose: Purpose;
  readonly #host: ExchangeHost;
  readonly #origin: UpstreamOrigin;
  readonly #sink: AnswerSink;
  readonly #upload: BodySource | null;
  readonly #span: CallSpan | null;
  readonly #startedAtMs: number;
  #heardAtMs: number;
  /** The position in the host's list, or −1 after the end. */
  #runningIndex: number;
  #transport: Transport | null = null;
  #decoder: BodyDecoder | null = null;
  #uploadedBytes = 0;
  #deliveredBytes = 0;
  #isAwaiting = true;
  #isPaused = false;
  #isCancelled = false;
  #holdsRuntime = false;

  constructor(
    host: ExchangeHost,
    origin: UpstreamOrigin,
    request: UpstreamRequest,
    body: Bytes | BodySource,
    sink: AnswerSink,
  ) {
    // `fetch` creates its own span.
    this.#span = telemetry === null || origin.usesFetch ? null : new CallSpan(telemetry, request);
    this.request = this.#span?.request ?? request;
    this.via = host.via;
    this.isRepeatable = !request.isUnrepeatable && body instanceof Uint8Array;
    this.routeIndex = routeIndexOf(host.routes, request.url);
    this.purpose = purposeOf(request);
    this.#host = host;
    this.#origin = origin;
    this.#sink = sink;
    this.#upload = body instanceof Uint8Array ? null : body;
    this.body = body instanceof Uint8Array
      ? body
      : { lengthBytes: body.lengthBytes, read: () => this.#readUpload(body) };
    if (!hasRequestBody(request.method)) this.body = NO_BYTES;
    this.#startedAtMs = this.#heardAtMs = host.sweep.nowMs();
    this.#runningIndex = host.running.push(this) - 1;
    host.sweep.add(this);
    Atomics.add(origin.awaited, 0, 1);
  }

  /** How long it has waited for the upstream. */
  get silenceMs(): number {
    return this.#isPaused ? 0 : this.#host.sweep.nowMs() - this.#heardAtMs;
  }

  get needsShortPieces(): boolean {
    const host = this.#host;
    return host.running.length > LONG_PIECE_EXCHANGES_MAX && host.isMemoryContended?.() === true;
  }

  send(transport: Transport): void {
    this.#transport = transport;
    this.#holdRuntime(transport.needsRuntime);
    if (this.#isPaused) this.#transport.pause();
    try {
      this.#transport.send(this);
    } catch (error) {
      this.#end({ kind: "cut", error });
    }
  }

  pause(): void {
    this.#isPaused = true;
    (this.#decoder ?? this.#transport)?.pause();
  }

  resume(): void {
    if (!this.#isPaused) return;
    this.#isPaused = false;
    this.#hear();
    (this.#decoder ?? this.#transport)?.resume();
  }

  cancel(): void {
    this.#isCancelled = true;
    this.#span?.end("cancelled");
    if (this.#release() && this.silenceMs >= HUNG_MS) this.#report("timeout", SILENT);
  }

  fail(error: ProxyError): void {
    this.#span?.end(error.kind, error.message);
    if (this.#release()) queueMicrotask(() => this.#notify(this.#sink.onFailure, error));
  }

  onSweep(nowMs: number): void {
    const isConnecting = this.#transport?.isConnecting;
    const waitMsMax = isConnecting ? this.#host.connectMsMax : UPSTREAM_SILENCE_MS_MAX;
    if (nowMs - this.#heardAtMs < waitMsMax) return;
    const text = isConnecting
      ? this.#report("connect", UNACCEPTED)
      : this.#report("timeout", SILENT);
    this.fail(new ProxyError("upstreamTimeout", text));
  }

  onHead(head: AnswerHead): void {
    const { status, headers } = head;
    this.#span?.onStatus(status);
    this.#hear();
    this.#host.statistics.upstreamAnswered(
      status,
      this.#heardAtMs - this.#startedAtMs,
      this.#origin.name,
      this,
    );
    if (status < 200 || status > 599) {
      return this.fail(new ProxyError("upstreamFailed", `the upstream sent the status ${status}`));
    }
    const encoding = headerValue(headers, "content-encoding")?.toLowerCase();
    const isDecoded = (encoding === "gzip" || encoding === "br") &&
      headerValue(this.request.headers, "range") === undefined;
    this.#holdRuntime(isDecoded || this.#transport!.needsRuntime);
    this.#notify(this.#sink.onHead, isDecoded ? this.#startDecoding(head, encoding) : head);
  }

  onData(piece: Uint8Array): void {
    this.#heardAtMs = this.#host.sweep.recentMs;
    if (this.#decoder === null) this.#deliver(piece);
    else this.#decoder.onData(piece);
  }

  onEnd(breakage: Breakage | null): void {
    this.#transport = null;
    if (breakage?.kind === "stale" && this.isRepeatable) {
      this.#hear();
      this.send(this.#origin.newConnection());
    } else if (this.#decoder === null) this.#end(breakage);
    else this.#decoder.onEnd(breakage);
  }

  /** Returns the head of the decoded answer. */
  #startDecoding(head: AnswerHead, encoding: Encoding): AnswerHead {
    const transport = this.#transport!, isEmpty = head.lengthBytes === 0;
    if (!transport.decodes && !isEmpty) {
      this.#decoder = new BodyDecoder(encoding, head, transport, {
        onData: (piece) => this.#deliver(piece),
        onEnd: (breakage) => this.#end(breakage),
      });
      this.#decoder.isPaused = this.#isPaused;
      transport.resume();
    }
    const headers = without(head.headers, "content-encoding", "content-length");
    return {
      ...head,
      headers,
      lengthBytes: isEmpty ? 0 : Infinity,
      encodedBytes: head.lengthBytes,
      // The decoder fails unless the compressed data has its own end.
      isCloseDelimited: head.isCloseDelimited && this.#decoder === null,
    };
  }

  async #readUpload(source: BodySource): Promise<Bytes | null> {
    try {
      const piece = await source.read();
      this.#hear();
      this.#uploadedBytes += piece?.length ?? 0;
      const missingBytes = (source.lengthBytes ?? this.#uploadedBytes) - this.#uploadedBytes;
      // The server would take surplus bytes for another request, and wait for missing ones.
      if (missingBytes < 0 || piece === null && missingBytes > 0) {
        throw new ProxyError("invalid", "the request body does not match its Content-Length");
      }
      // A closed source may look like one that has ended.
      if (this.#runningIndex >= 0) return piece;
    } catch (error) {
      this.fail(ProxyError.of(error));
    }
    throw new Error("cancelled");
  }

  /** Calls a method of the sink. An exception fails only this exchange. */
  #notify<Value>(method: (value: Value) => void, value: Value): void {
    try {
      if (!this.#isCancelled) method.call(this.#sink, value);
    } catch (error) {
      this.#host.logError(error);
      this.fail(ProxyError.of(error));
    }
  }

  /** Keeps the native event loop from blocking the thread, or allows that again. */
  #holdRuntime(isNeeded: boolean): void {
    runtimeWork.awaitedCount += Number(isNeeded) - Number(this.#holdsRuntime);
    this.#holdsRuntime = isNeeded;
  }

  #hear(): void {
    this.#heardAtMs = this.#host.sweep.nowMs();
  }

  #deliver(piece: Uint8Array): void {
    this.#deliveredBytes += piece.length;
    this.#stopAwaiting();
    if (this.#runningIndex >= 0) this.#notify(this.#sink.onData, piece);
  }

  #end(breakage: Breakage | null): void {
    if (this.#runningIndex < 0) return;
    if (breakage === null) {
      const sentBytes = this.body instanceof Uint8Array ? this.body.length : Infinity;
      if (sentBytes + this.#deliveredBytes <= KEPT_BYTES_MAX) keepClassOf(this);
      this.#release();
      return this.#notify(this.#sink.onEnd, undefined);
    }
    const reason = failureReason(breakage.error);
    const problem = reason === null ? "failed" : `failed: ${reason}`;
    const text = this.#report(breakage.kind === "connect" ? "connect" : "cut", problem);
    this.fail(breakage.isCrossed ? new CrossedClose(text) : new ProxyError("upstreamFailed", text));
  }

  /** Counts a failure, and returns its description. */
  #report(failure: UpstreamFailure, problem: string): string {
    const text = `the upstream ${this.#origin.name} ${problem}`;
    this.#host.statistics.upstreamFailed(failure, text, this);
    return text;
  }

  #stopAwaiting(): void {
    if (this.#isAwaiting) Atomics.sub(this.#origin.awaited, 0, 1);
    this.#isAwaiting = false;
  }

  /** Frees all that the exchange holds. Returns false if it has ended before. */
  #release(): boolean {
    if (this.#runningIndex < 0) return false;
    const { running, sweep } = this.#host, last = running.pop()!;
    if (last !== this) running[last.#runningIndex = this.#runningIndex] = last;
    this.#runningIndex = -1;
    sweep.delete(this);
    this.#holdRuntime(false);
    this.#stopAwaiting();
    this.#transport?.cancel();
    this.#decoder?.cancel();
    this.#transport = this.#decoder = null;
    this.#upload?.close();
    return true;
  }
}

function purposeOf({ method, url, isAudit }: UpstreamRequest): Purpose {
  if (isAudit) return "audit";
  return runsModel(method, url.split("?", 1)[0]) ? "inference" : "other";
}
