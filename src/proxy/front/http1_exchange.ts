// A request on an HTTP/1 connection. It collects the body that the connection passes to it.
import { sleep } from "../../runtime/sleep.ts";
import type { RemoteClient } from "../../server/http/request_context.ts";
import type { Ending } from "../../telemetry/proxy_requests.ts";
import type { ProxyAnswer } from "../messages/answer_source.ts";
import type { BodySource, Bytes } from "../messages/body_source.ts";
import { Presence } from "../messages/presence.ts";
import type { ProxyError } from "../messages/proxy_error.ts";
import type { RequestMemory } from "../resources/waiting_output.ts";
import type { ClientExchange } from "./client_exchange.ts";
import type { Http1Head } from "./http1_head.ts";

/** How long a refusal waits for the body that `100 Continue` has invited. */
const CONTINUE_MS_MAX = 500;
/** A slab is small, because one request that waits for its model keeps all of it alive. */
const SLAB_BYTES = 16_384;
const SLAB_BODY_BYTES_MAX = 2048;
let slab = new ArrayBuffer(SLAB_BYTES);
let slabUsedBytes = 0;

/** What an exchange needs from its connection. */
export interface ExchangeConnection extends RemoteClient {
  readonly presence: Presence;
  /** Passes the body to the current exchange, now and later, while that `wantsBody`. */
  requestBody(): void;
  respond(answer: ProxyAnswer, onEnd: () => void): void;
  close(): void;
}

export class Http1Exchange extends Presence implements ClientExchange {
  /** Whether a read waits, or the body is discarded. */
  wantsBody = false;
  isDiscarding = false;
  /** The lengths of both bodies so far. */
  receivedBytes = 0;
  sentBytes = 0;
  onEnded: ((ending: Ending) => void) | null = null;
  /** Called after `onEnded`. */
  endTracing: (() => void) | null = null;
  status = 0;
  memory: RequestMemory | undefined = undefined;
  #isStreamed = false;
  #isComplete: boolean;
  #error: ProxyError | null = null;
  /** The whole body, or the next piece of a stream. */
  #bytes: Bytes | null = null;
  #reader: PromiseWithResolvers<Bytes | null> | null = null;

  constructor(readonly head: Http1Head, readonly remote: ExchangeConnection) {
    super(remote.presence, head.encodings);
    this.#isComplete = head.lengthBytes === 0;
  }

  readBody(): Bytes | Promise<Bytes> {
    this.#bytes = allocateBody(this.head.lengthBytes);
    return this.#read() as Bytes | Promise<Bytes>;
  }

  streamBody(): BodySource {
    const { lengthBytes } = this.head;
    this.#isStreamed = true;
    return {
      lengthBytes: lengthBytes < 0 ? undefined : lengthBytes,
      read: () => Promise.resolve(this.isDiscarding ? null : this.#read()),
      close: () => this.#discardBody(),
    };
  }

  respond(answer: ProxyAnswer, onEnd: () => void, memory?: RequestMemory): void {
    this.memory = memory;
    this.status = answer.status;
    const awaitsContinue = this.head.expectsContinue && !this.#isComplete && !this.#isStreamed;
    if (awaitsContinue) return void this.#respondAfterContinue(answer, onEnd);
    // A model server may answer while it still reads a streamed body.
    if (!this.#isStreamed) this.#discardBody();
    this.remote.respond(answer, onEnd);
  }

  disconnect(): void {
    this.remote.close();
  }

  /** Copies the next bytes of the body. */
  receive(piece: Uint8Array, isComplete: boolean): void {
    this.#isComplete = isComplete;
    if (this.isDiscarding) return;
    if (!this.#isStreamed) this.#bytes!.set(piece, this.receivedBytes);
    else if (piece.length > 0) this.#bytes = piece.slice();
    this.receivedBytes += piece.length;
    if (isComplete || this.#isStreamed && piece.length > 0) this.#endRead();
  }

  /** Fails the current and all later reads, unless the body is complete. */
  failBody(error: ProxyError): void {
    if (this.#isComplete) return;
    this.#error ??= error;
    this.wantsBody = false;
    this.#reader?.reject(error);
    this.#reader = null;
  }

  /**
   * Lets the body of a refused request begin. Java 17 hangs or throws if the first status is not
   * 100, and loses a response that arrives together with it.
   */
  async #respondAfterContinue(answer: ProxyAnswer, onEnd: () => void): Promise<void> {
    await Promise.race([this.streamBody().read().catch(() => {}), sleep(CONTINUE_MS_MAX)]);
    this.#discardBody();
    this.remote.respond(answer, onEnd);
  }

  #read(): Bytes | null | Promise<Bytes | null> {
    this.#requestBody();
    if (this.#error !== null) return Promise.reject(this.#error);
    if (!this.wantsBody) return this.#takeBytes();
    this.#reader = Promise.withResolvers();
    return this.#reader.promise;
  }

  #requestBody(): void {
    if (this.#isComplete || this.#error !== null) return;
    this.wantsBody = true;
    this.remote.requestBody();
  }

  #endRead(): void {
    this.wantsBody = false;
    this.#reader?.resolve(this.#takeBytes());
    this.#reader = null;
  }

  #takeBytes(): Bytes | null {
    const bytes = this.#bytes;
    this.#bytes = null;
    return bytes;
  }

  /** Reads on, because many clients read no response before they have sent their whole body. */
  #discardBody(): void {
    this.isDiscarding = true;
    this.#endRead();
    this.#requestBody();
  }
}

/** Cuts a short body from a common slab, because a buffer for each costs a twentieth of a hit. */
function allocateBody(lengthBytes: number): Bytes {
  if (lengthBytes > SLAB_BODY_BYTES_MAX) return new Uint8Array(lengthBytes);
  if (slabUsedBytes + lengthBytes > SLAB_BYTES) {
    slab = new ArrayBuffer(SLAB_BYTES);
    slabUsedBytes = 0;
  }
  slabUsedBytes += lengthBytes;
  return new Uint8Array(slab, slabUsedBytes - lengthBytes, lengthBytes);
}
