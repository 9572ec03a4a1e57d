// A client's HTTP/1 connection to the model proxy.
//
// It serves one request at a time. The next head is parsed only when the socket has taken the whole
// response, so pipelined requests are answered in order. A body is read only while its exchange
// wants it, which is never before authentication. After a complete request a read stays pending,
// so a departure is seen at once. If the end of a request is in any doubt, no other follows it.
import { CONNECTION_SWEEP_MS, HTTP_STALL_MS_MAX } from "../../limits.ts";
import { keepClassOf, KEPT_BYTES_MAX } from "../../runtime/kept_classes.ts";
import { RESOLVED } from "../../runtime/microtask_call.ts";
import { closeQuietly } from "../../runtime/quiet_close.ts";
import { sleep } from "../../runtime/sleep.ts";
import type { Socket } from "../../runtime/socket.ts";
import { COUNTER } from "../../telemetry/metrics.ts";
import type { ProxyAnswer } from "../messages/answer_source.ts";
import { Presence } from "../messages/presence.ts";
import { ProxyError } from "../messages/proxy_error.ts";
import { errorAnswer } from "../outcomes/cache_status.ts";
import { REQUEST_HEAD_BYTES_MAX, REQUEST_HEAD_MS_MAX } from "../resources/proxy_limits.ts";
import type { RequestMemory } from "../resources/waiting_output.ts";
import type { ConnectionHost, FrontConnection } from "./front_connection.ts";
import { type ExchangeConnection, Http1Exchange } from "./http1_exchange.ts";
import type { ListenerOrigin } from "./http1_head.ts";
import { Http1Response } from "./http1_response.ts";
import { RequestParser } from "./request_parser.ts";
import { SocketInput } from "./socket_input.ts";
import { SocketOutput } from "./socket_output.ts";

/** A client that only shuts down its sending side, as `nc -N` does, gets an answer this fast. */
const HALF_CLOSE_MS = 20;
/** Stands in for a head that could not be read. */
const UNREAD_HEAD = { method: "GET", version: "1.1", keepsAlive: false } as const;

export class Http1Connection implements FrontConnection, ExchangeConnection {
  id = 0;
  readonly presence: Presence = new Presence();
  readonly output: SocketOutput;
  readonly #input: SocketInput;
  readonly #parser: RequestParser;
  #exchange: Http1Exchange | null = null;
  #response: Http1Response | null = null;
  /** How long the connection has been idle, or has waited for the head or more of the body. */
  #waitedMs = 0;
  #hasServed = false;
  #owesContinue = false;
  /** Whether further input is dropped, because it cannot be parsed. */
  #isBroken = false;
  #isRetired = false;
  #isClosed = false;

  constructor(
    readonly host: ConnectionHost,
    readonly socket: Socket,
    readonly remoteAddr: Deno.Addr,
    origin: ListenerOrigin,
  ) {
    this.#parser = new RequestParser(origin);
    this.output = new SocketOutput(socket, host, this);
    this.#input = new SocketInput(socket, host, this);
  }

  get memory(): RequestMemory | undefined {
    return this.#exchange?.memory;
  }

  onInput(bytes: Uint8Array): void {
    if (this.#isClosed || this.#isBroken) return;
    this.#parser.add(bytes);
    this.#parse();
    this.#parser.retain();
  }

  /** Starts a read if more input can be used. The server makes the first call. */
  read(): void {
    if (this.#isClosed) return;
    const { isInBody, unparsed } = this.#parser;
    const hasUse = isInBody ? this.#exchange?.wantsBody : unparsed.length < REQUEST_HEAD_BYTES_MAX;
    if (hasUse || this.#isBroken) this.#input.read(isInBody && !this.#exchange?.isDiscarding);
  }

  async onInputEnd(): Promise<void> {
    const hasWork = this.#exchange !== null || this.#response !== null ||
      this.#parser.unparsed.length > 0;
    if (!hasWork || this.#response?.isWaiting) return this.close();
    if (this.#parser.isInBody) this.#fail(ProxyError.incomplete());
    do await sleep(HALF_CLOSE_MS); while (this.#isSending);
    this.close();
  }

  requestBody(): void {
    this.#waitedMs = 0;
    this.#parse();
    if (this.#owesContinue) {
      this.#owesContinue = false;
      this.output.addText("HTTP/1.1 100 Continue\r\n\r\n");
      this.output.flush();
    }
    this.read();
  }

  respond(answer: ProxyAnswer, onEnd: () => void): void {
    const response = new Http1Response(this, answer, onEnd);
    const head = this.#exchange?.head ?? UNREAD_HEAD;
    this.#response = response;
    if (this.#isClosed) return this.#endExchange();
    this.#owesContinue = false;
    response.isLast = !head.keepsAlive || this.#parser.isInBody || this.#isRetired;
    response.begin(head, this.host.isShedding);
    this.send();
  }

  /** Sends the response until it ends, or has to wait for its source or the client. */
  send(): void {
    const { counters, turns } = this.host;
    const response = this.#response;
    while (response !== null && !this.output.isWriting) {
      response.fill();
      counters[COUNTER.bytesOut] += response.addedBytes;
      if (this.#exchange !== null) this.#exchange.sentBytes += response.addedBytes;
      response.addedBytes = 0;
      if (!this.output.flush()) return;
      if (response.ending !== null) return this.#onSent(response);
      if (response.isWaiting) return;
      if (turns.isDue) return this.#afterTurn(this.send);
    }
  }

  onFlushed(): void {
    if (this.#response?.ending === null && !this.#response.isWaiting && this.host.turns.isDue) {
      this.#afterTurn(this.send);
    } else this.send();
  }

  sweep(idleMsMax: number, unreadMsMax: number): void {
    const { isInHead, isInBody } = this.#parser;
    if (this.#waitedMs > 0) this.#parser.recent = null;
    this.#waitedMs += CONNECTION_SWEEP_MS;
    if (this.output.isWriting) {
      this.output.stalledMs += CONNECTION_SWEEP_MS;
      if (this.output.stalledMs > unreadMsMax) return this.output.cut();
    }
    if (this.#isBroken) return;
    if (isInHead && this.#waitedMs > Math.min(REQUEST_HEAD_MS_MAX, idleMsMax)) {
      this.#fail(new ProxyError("uploadTimeout", "the request's headers are incomplete"));
    } else if (isInBody && this.#exchange!.wantsBody && this.#waitedMs > HTTP_STALL_MS_MAX) {
      this.#fail(ProxyError.incomplete());
    } else if (this.#isIdle && this.#waitedMs > idleMsMax) {
      // A client would take a status for the answer to its next request.
      this.close();
    }
  }

  retire(): void {
    this.#isRetired = true;
    if (this.#isIdle) this.close();
  }

  close(): void {
    if (this.#release()) closeQuietly(this.socket);
  }

  get #isIdle(): boolean {
    return this.#exchange === null && this.#response === null && !this.#parser.isInHead;
  }

  /** Whether the connection can go on without the model server. */
  get #isSending(): boolean {
    if (this.#isClosed) return false;
    if (this.#response !== null) return this.output.isWriting || !this.#response.isWaiting;
    return this.#exchange === null && this.#parser.unparsed.length > 0;
  }

  #parse(): void {
    try {
      if (this.#exchange === null) this.#parseHead();
      else this.#parseBody(this.#exchange);
    } catch (error) {
      if (!(error instanceof ProxyError)) this.host.logError(error);
      this.#fail(ProxyError.of(error));
    }
  }

  #parseHead(): void {
    const parser = this.#parser;
    const wasInHead = parser.isInHead;
    const head = parser.parseHead();
    if (!wasInHead && parser.isInHead) this.#waitedMs = 0;
    if (head === null) return;
    if (head === "http2") {
      if (this.#hasServed) throw new ProxyError("invalid", "HTTP/2 needs a new connection");
      this.#release();
      return this.host.relayHttp2(this.socket, this.remoteAddr, parser.unparsed.slice());
    }
    this.#hasServed = true;
    this.#owesContinue = head.expectsContinue;
    this.#exchange = new Http1Exchange(head, this);
    this.host.serve(this.#exchange);
  }

  #parseBody(exchange: Http1Exchange): void {
    const parser = this.#parser;
    while (parser.isInBody && exchange.wantsBody && parser.unparsed.length > 0) {
      const piece = parser.parseBody();
      if (!exchange.isDiscarding) this.host.counters[COUNTER.bytesIn] += piece.length;
      if (piece.length > 0) this.#waitedMs = 0;
      exchange.receive(piece, !parser.isInBody);
    }
  }

  /** Ends the input. A request that has begun gets the error through its body. */
  #fail(error: ProxyError): void {
    if (this.#isBroken) return;
    this.#isBroken = true;
    if (this.#exchange === null) this.respond(errorAnswer(error), () => {});
    else this.#exchange.failBody(error);
  }

  #onSent({ isLast }: Http1Response): void {
    const { isInBody, unparsed } = this.#parser;
    if (isLast || this.#isRetired) {
      const isFinal = this.#exchange?.head.keepsAlive === false && !isInBody;
      // Input after a close makes the kernel reset the connection, which could lose the response.
      if (isFinal && unparsed.length === 0) this.close();
      else if (this.#release()) this.host.lingering.end(this.socket);
      return;
    }
    this.#endExchange();
    this.#waitedMs = 0;
    if (unparsed.length > 0) this.#afterTurn(this.#resume);
  }

  #resume(): void {
    if (this.#isClosed || this.#isBroken) return;
    this.#parse();
    this.read();
  }

  /** Calls a method on a new stack, and after the other clients if the time slice is over. */
  #afterTurn(method: () => void): void {
    const { turns } = this.host;
    void (turns.isDue ? turns.wait() : RESOLVED).then(method.bind(this));
  }

  #endExchange(): void {
    const exchange = this.#exchange;
    const response = this.#response!;
    this.#exchange = null;
    this.#response = null;
    const isBroken = response.ending === "cut";
    const isSent = response.isComplete && !this.output.isWriting;
    response.finish("cut");
    if (exchange === null) return;
    exchange.onEnded?.(isBroken ? "broken" : isSent ? "whole" : "abandoned");
    exchange.endTracing?.();
    const isShort = exchange.receivedBytes + exchange.sentBytes <= KEPT_BYTES_MAX;
    if (!isShort || response.ending === "cut") return;
    keepClassOf(exchange);
    keepClassOf(response);
  }

  /** Frees everything except the socket. Returns false if it has done so before. */
  #release(): boolean {
    if (this.#isClosed) return false;
    this.#isClosed = true;
    this.#parser.free();
    this.output.endWait();
    this.host.remove(this);
    if (this.#parser.isInBody) this.#exchange?.failBody(ProxyError.incomplete());
    if (this.#response === null) this.#exchange?.leave();
    else this.#endExchange();
    this.presence.leave();
    return true;
  }
}
