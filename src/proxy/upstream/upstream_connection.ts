// An HTTP/1.1 connection to a model server, which carries one exchange at a time.
//
// It returns to its pool only if the request was sent in full, and the answer has ended exactly
// where the input did. A read stays pending while it is idle, and any result closes it. Otherwise
// one client could get the answer of another.
//
// Whichever side closes first normally keeps its port in TIME_WAIT for a minute, and so do both if
// their closes cross. A server that has announced a close therefore gets the time to go first.
import { latin1Bytes } from "../../bytes/latin1.ts";
import { pooledBytes } from "../../bytes/pooled_arrays.ts";
import type { EventLoop } from "../../runtime/io/event_loop.ts";
import { keepClassOf } from "../../runtime/kept_classes.ts";
import { openSocket } from "../../runtime/outgoing_socket.ts";
import { isNative, type Socket, writeAll } from "../../runtime/socket.ts";
import { hasPeerClosed, hasPeerMissedBytes } from "../../runtime/tcp_state.ts";
import { INPUT_BYTES_MAX } from "../messages/llhttp.ts";
import type { Presence } from "../messages/presence.ts";
import {
  OWN_IDLE_MS_MAX,
  UNREPEATABLE_IDLE_MS_MAX,
  UPSTREAM_CLOSE_MS_MAX,
  UPSTREAM_IDLE_MS_MAX,
} from "../resources/proxy_limits.ts";
import type { Sweep, Swept } from "../resources/sweep.ts";
import type { HttpProxy } from "./http_proxy.ts";
import { PauseGate } from "./pause_gate.ts";
import { requestHead } from "./request_head.ts";
import { ResponseParser } from "./response_parser.ts";
import {
  mayLeaveBodyUnread,
  ownIdleMsMax,
  type Transport,
  type TransportUser,
} from "./transport.ts";

/** A connection waits with a short buffer, and borrows a block while its reads fill their buffer. */
const SHORT_BUFFER_BYTES = 8192, SPARE_BLOCKS_MAX = 8;
/** A read of bytes that the runtime knows of resolves within this many microtasks. */
const READ_MICROTASKS_MAX = 5;
/** A write to a fast reader does not return before all of it is copied, which delays others. */
const WRITE_BYTES_MAX = 2 ** 20;
const NO_BYTES: Uint8Array = new Uint8Array(0);
const spareBlocks: Uint8Array[] = [], encoder = new TextEncoder();

export interface ConnectionPool {
  readonly server: URL;
  readonly httpProxy: HttpProxy | null;
  readonly sweep: Sweep;
  loop(): EventLoop | null;
  /** The most recently used connection is last. */
  readonly idle: UpstreamConnection[];
  /** The connections that wait for the server to close them. */
  readonly closing: UpstreamConnection[];
  readonly reusesConnections: boolean;
  isClosed: boolean;
  /** Closes the idle connections that are dedicated to a client connection which has ended. */
  closeDedicated(sender: Presence): void;
}

export class UpstreamConnection extends PauseGate implements Transport, Swept {
  sweepIndex = -1;
  readonly decodes = false;
  /** The client connection of the last request. */
  sender: Presence | undefined = undefined;
  /** Whether it has carried a request of that sender which could not be resent. */
  isDedicated = false;
  readonly #pool: ConnectionPool;
  #opening: AbortController | null = null;
  #socket: Socket | null = null;
  #parser: ResponseParser | null = null;
  #user: TransportUser | null = null;
  #discard: (() => void) | null = null;
  /** Whether the last two requests had the same sender. */
  #isSameSender = false;
  #mayBeStale = false;
  #isSent = false;
  #isClosing = false;
  #idleAtMs = 0;

  constructor(pool: ConnectionPool) {
    super();
    this.#pool = pool;
  }

  get isConnecting(): boolean {
    return this.#opening !== null;
  }

  get needsRuntime(): boolean {
    return this.#socket === null || !isNative(this.#socket);
  }

  get #fd(): number {
    return this.#socket?.fd ?? -1;
  }

  get skipsTimeWait(): boolean {
    return this.#fd >= 0;
  }

  /** Whether it is kept for the next request of its sender, who could use no other. */
  get isReserved(): boolean {
    return this.isDedicated && !this.sender!.hasLeft && this.#idleMs <= OWN_IDLE_MS_MAX;
  }

  /** The exchange that looks for a connection has just read the clock. */
  get #idleMs(): number {
    return this.#pool.sweep.recentMs - this.#idleAtMs;
  }

  /** Whether it is open, and recent enough for a request that cannot be resent. */
  isFresh(isOwn: boolean): boolean {
    const isRecent = this.#idleMs <= UNREPEATABLE_IDLE_MS_MAX ||
      isOwn && this.#idleMs <= ownIdleMsMax(this.#parser!.keepAlive);
    return isRecent && !hasPeerClosed(this.#fd);
  }

  send(user: TransportUser): void {
    const { sender } = user.request;
    const { server, reusesConnections, httpProxy } = this.#pool;
    const head = requestHead(user, server, reusesConnections, httpProxy);
    this.#leavePool();
    this.#isSameSender = sender !== undefined && sender === this.sender;
    this.isDedicated &&= this.#isSameSender;
    this.isDedicated ||= sender !== undefined && !user.isRepeatable;
    this.sender = sender;
    this.#user = user;
    this.#mayBeStale = this.#socket !== null;
    void (this.#socket === null ? this.#open(head, user) : this.#write(this.#socket, head, user));
  }

  cancel(): void {
    this.#leavePool();
    this.#opening?.abort();
    this.#parser?.free();
    this.#discard?.();
    this.#discard = null;
    this.#user = this.#socket = this.#parser = null;
    this.resume();
  }

  get restsUntilMs(): number {
    return this.#idleAtMs + (this.#isClosing ? UPSTREAM_CLOSE_MS_MAX : UPSTREAM_IDLE_MS_MAX);
  }

  onSweep(nowMs: number): void {
    if (nowMs >= this.restsUntilMs) this.cancel();
  }

  async #open(head: string, user: TransportUser): Promise<void> {
    this.#opening = new AbortController();
    try {
      const { server, httpProxy } = this.#pool;
      const opened = await openSocket(server, this.#opening.signal, this.#pool.loop(), httpProxy);
      this.#socket = opened.socket;
      this.#discard = opened.discard;
    } catch (error) {
      return this.#user?.onEnd({ kind: "connect", error });
    }
    this.#opening = null;
    if (this.#user === null) return this.cancel();
    this.#parser = new ResponseParser();
    keepClassOf(this);
    keepClassOf(this.#parser);
    void this.#read(this.#socket, this.#parser);
    void this.#write(this.#socket, head, user);
  }

  async #write(socket: Socket, head: string, { request, body }: TransportUser): Promise<void> {
    this.#parser!.begin(request.method);
    this.#isSent = false;
    try {
      if (body instanceof Uint8Array) await writeFramed(socket, head, body);
      else {
        const isChunked = body.lengthBytes === undefined;
        await writeFramed(socket, head);
        for (let piece; this.#user !== null && (piece = await body.read()) !== null;) {
          if (piece.length === 0) continue;
          if (isChunked) {
            await writeFramed(socket, `${piece.length.toString(16)}\r\n`, piece, "\r\n");
          } else await writeFramed(socket, "", piece);
        }
        if (isChunked) await writeFramed(socket, "0\r\n\r\n");
      }
      this.#isSent = true;
    } catch {
      // The server may have answered before it closed. The reader finds that answer or the failure.
    }
  }

  async #read(socket: Socket, parser: ResponseParser): Promise<void> {
    const shortBuffer = new Uint8Array(SHORT_BUFFER_BYTES);
    let error: unknown = null;
    let isBehind = false;
    try {
      while (this.#socket !== null) {
        while (this.isPaused) await this.resumed();
        const buffer: Uint8Array = isBehind
          ? spareBlocks.pop() ?? new Uint8Array(INPUT_BYTES_MAX)
          : shortBuffer;
        const count: number = await socket.read(buffer);
        if (count === 0) break;
        if (this.#user === null) throw new Error("unexpected bytes");
        this.#receive(this.#user, parser, buffer.subarray(0, count), count === buffer.length);
        if (isBehind && spareBlocks.length < SPARE_BLOCKS_MAX) spareBlocks.push(buffer);
        isBehind = count === buffer.length && !this.#user?.needsShortPieces;
      }
    } catch (caught) {
      error = caught;
    }
    if (this.#socket !== null) this.#onClosed(parser, error);
  }

  /** Handles the server's close, a failure, or bytes that nobody has asked for. */
  #onClosed(parser: ResponseParser, error: unknown): void {
    const user = this.#user;
    const isCrossed = this.#mayBeStale && this.#isSameSender &&
      (error instanceof Deno.errors.ConnectionReset || hasPeerMissedBytes(this.#fd));
    // A TLS stream ends with an alert, and the server's FIN comes a moment later.
    const awaitsFin = error === null && this.#isSent && this.#pool.server.protocol === "https:";
    if (awaitsFin) void this.#release(true);
    else this.cancel();
    if (user === null) return;
    if (error === null && parser.head?.isCloseDelimited) return user.onEnd(null);
    error ??= new Error("connection closed before message completed");
    user.onEnd({ kind: this.#mayBeStale ? "stale" : "cut", error, isCrossed });
  }

  /** Passes one read on. Each callback may cancel the exchange. */
  #receive(user: TransportUser, parser: ResponseParser, input: Uint8Array, isFull: boolean): void {
    const hadHead = parser.head !== null, piece = parser.parse(input);
    this.#mayBeStale = false;
    if (!hadHead && parser.head !== null) user.onHead(parser.head);
    if (piece.length > 0) this.#user?.onData(piece);
    if (parser.error !== null) throw parser.error;
    if (!parser.isComplete || this.#user === null) return;
    if (isFull && this.#socket!.isReadable?.()) parser.isReusable = false;
    if (mayLeaveBodyUnread(user, parser.head!.status)) parser.isReusable = false;
    const isLast = parser.isLast || !this.#pool.reusesConnections;
    if ((parser.isReusable || isLast) && this.#isSent) void this.#release(isLast);
    else this.cancel();
    user.onEnd(null);
  }

  /** Joins the idle connections, or those that are closing. */
  async #release(isClosing: boolean): Promise<void> {
    const { sweep } = this.#pool;
    this.#leavePool();
    this.#user = null;
    this.#isClosing = isClosing;
    this.#idleAtMs = sweep.nowMs();
    this.isPaused = false;
    // Surplus bytes may follow a full buffer or a TLS record, so the runtime's next read goes first.
    for (let i = 0; this.needsRuntime && i < READ_MICROTASKS_MAX; i++) await null;
    if (this.#socket === null || this.#pool.isClosed) return this.cancel();
    // The next read may have released the connection again.
    if (this.sweepIndex < 0) this.#list.push(this);
    sweep.add(this);
    if (this.sender?.hasLeft) this.#pool.closeDedicated(this.sender);
  }

  get #list(): UpstreamConnection[] {
    return this.#isClosing ? this.#pool.closing : this.#pool.idle;
  }

  #leavePool(): void {
    if (this.sweepIndex < 0) return;
    const list = this.#list;
    const index = list.lastIndexOf(this);
    if (index >= 0) {
      // `splice()` may change the array's hidden class, and V8 then compiles the request path again.
      for (let at = index + 1; at < list.length; at++) list[at - 1] = list[at];
      list.pop();
    }
    this.#pool.sweep.delete(this);
  }
}

/** Writes bytes between two Latin-1 texts. Short bytes are copied, to save system calls. */
function writeFramed(
  socket: Socket,
  before: string,
  body = NO_BYTES,
  after = "",
): Promise<void> | null {
  return body.length <= SHORT_BUFFER_BYTES
    ? writeAll(socket, joined(before, body, after))
    : writeParts(socket, [joined(before, NO_BYTES, ""), body, latin1Bytes(after)]);
}

async function writeParts(socket: Socket, parts: readonly Uint8Array[]): Promise<void> {
  for (const part of parts) {
    let at = 0;
    while (part.length - at > WRITE_BYTES_MAX) {
      at += await socket.write(part.subarray(at, at + WRITE_BYTES_MAX));
    }
    await writeAll(socket, part.subarray(at));
  }
}

function joined(before: string, body: Uint8Array, after: string): Uint8Array {
  const bytes = pooledBytes(before.length + body.length + after.length);
  if (/[\x80-\xff]/.test(before)) bytes.set(latin1Bytes(before));
  else encoder.encodeInto(before, bytes);
  bytes.set(body, before.length);
  if (after !== "") bytes.set(latin1Bytes(after), bytes.length - after.length);
  return bytes;
}
