// An HTTP/1.1 connection to a model server, which carries one exchange at a time.
//
// It returns to its pool only if the request was sent in full, and the answer has ended exactly
// where the input did. A read stays pending while it is idle, and any result closes it. Otherwise
// one client could get the answer of another.
import { latin1Bytes } from "../../bytes/latin1.ts";
import { pooledBytes } from "../../bytes/pooled_arrays.ts";
import { openSocket } from "../../runtime/outgoing_socket.ts";
import { closeQuietly } from "../../runtime/quiet_close.ts";
import type { Socket } from "../../runtime/socket.ts";
import { UPSTREAM_IDLE_MS_MAX } from "../proxy_limits.ts";
import type { Sweep, Swept } from "../sweep.ts";
import { PauseGate } from "./pause_gate.ts";
import { requestHead } from "./request_head.ts";
import { INPUT_BYTES_MAX, ResponseParser } from "./response_parser.ts";
import type { Transport, TransportUser } from "./transport.ts";

/** A connection waits with a short buffer, and borrows a block while its reads fill their buffer. */
const SHORT_BUFFER_BYTES = 8192, SPARE_BLOCKS_MAX = 8;
/** A read of bytes that the runtime knows of resolves within this many microtasks. */
const READ_MICROTASKS_MAX = 5;
const NO_BYTES: Uint8Array = new Uint8Array(0);
const spareBlocks: Uint8Array[] = [], encoder = new TextEncoder();

export interface ConnectionPool {
  readonly server: URL;
  readonly sweep: Sweep;
  /** The most recently used connection is last. */
  readonly idle: UpstreamConnection[];
  isClosed: boolean;
}

export class UpstreamConnection extends PauseGate implements Transport, Swept {
  sweepIndex = -1;
  readonly decodes = false;
  readonly #pool: ConnectionPool;
  #opening: AbortController | null = null;
  #socket: Socket | null = null;
  #parser: ResponseParser | null = null;
  #user: TransportUser | null = null;
  #mayBeStale = false;
  #isSent = false;
  #idleAtMs = 0;

  /** The connection is closed after its first exchange, unless it `isPooled`. */
  constructor(pool: ConnectionPool, readonly isPooled: boolean) {
    super();
    this.#pool = pool;
  }

  get isConnecting(): boolean {
    return this.#opening !== null;
  }

  send(user: TransportUser): void {
    const head = requestHead(user, this.#pool.server);
    this.#pool.sweep.delete(this);
    this.#user = user;
    this.#mayBeStale = this.#socket !== null;
    void (this.#socket === null ? this.#open(head, user) : this.#write(this.#socket, head, user));
  }

  cancel(): void {
    const { idle, sweep } = this.#pool, index = idle.indexOf(this);
    if (index >= 0) idle.splice(index, 1);
    sweep.delete(this);
    this.#opening?.abort();
    this.#parser?.free();
    closeQuietly(this.#socket);
    this.#user = this.#socket = this.#parser = null;
    this.resume();
  }

  onSweep(nowMs: number): void {
    if (nowMs - this.#idleAtMs >= UPSTREAM_IDLE_MS_MAX) this.cancel();
  }

  async #open(head: string, user: TransportUser): Promise<void> {
    this.#opening = new AbortController();
    try {
      this.#socket = await openSocket(this.#pool.server, this.#opening.signal);
    } catch (error) {
      return this.#user?.onEnd({ kind: "connect", error });
    }
    this.#opening = null;
    if (this.#user === null) return this.cancel();
    this.#parser = new ResponseParser();
    void this.#read(this.#socket, this.#parser);
    void this.#write(this.#socket, head, user);
  }

  async #write(socket: Socket, head: string, { request, body }: TransportUser): Promise<void> {
    this.#parser!.begin(request.method);
    this.#isSent = false;
    try {
      if (body instanceof Uint8Array) await writeAll(socket, head, body);
      else {
        const isChunked = body.lengthBytes === undefined;
        await writeAll(socket, head);
        for (let piece; this.#user !== null && (piece = await body.read()) !== null;) {
          if (piece.length === 0) continue;
          if (isChunked) await writeAll(socket, `${piece.length.toString(16)}\r\n`, piece, "\r\n");
          else await writeAll(socket, "", piece);
        }
        if (isChunked) await writeAll(socket, "0\r\n\r\n");
      }
      this.#isSent = true;
    } catch {
      // The server may have answered before it closed. The reader finds that answer or the failure.
    }
  }

  async #read(socket: Socket, parser: ResponseParser): Promise<void> {
    const shortBuffer = new Uint8Array(SHORT_BUFFER_BYTES);
    let error: unknown = null, isBehind = false;
    try {
      while (this.#socket !== null) {
        while (this.isPaused) await this.resumed();
        const buffer: Uint8Array = isBehind
          ? spareBlocks.pop() ?? new Uint8Array(INPUT_BYTES_MAX)
          : shortBuffer;
        const count: number = await socket.read(buffer);
        if (count === 0 || this.#user === null) break;
        this.#receive(this.#user, parser, buffer.subarray(0, count));
        if (isBehind && spareBlocks.length < SPARE_BLOCKS_MAX) spareBlocks.push(buffer);
        isBehind = count === buffer.length;
      }
    } catch (caught) {
      error = caught;
    }
    const user = this.#user;
    this.cancel();
    if (user === null) return;
    if (error === null && parser.head?.isCloseDelimited) return user.onEnd(null);
    error ??= new Error("connection closed before message completed");
    user.onEnd({ kind: this.#mayBeStale ? "stale" : "cut", error });
  }

  /** Passes one read on. Each callback may cancel the exchange. */
  #receive(user: TransportUser, parser: ResponseParser, input: Uint8Array): void {
    const hadHead = parser.head !== null, piece = parser.parse(input);
    this.#mayBeStale = false;
    if (!hadHead && parser.head !== null) user.onHead(parser.head);
    if (piece.length > 0) this.#user?.onData(piece);
    if (parser.error !== null) throw parser.error;
    if (!parser.isComplete || this.#user === null) return;
    if (parser.isReusable && this.#isSent && this.isPooled) void this.#release();
    else this.cancel();
    user.onEnd(null);
  }

  async #release(): Promise<void> {
    const { idle, sweep } = this.#pool;
    this.#user = null;
    this.isPaused = false;
    // Surplus bytes may follow a full buffer or a TLS record, so the next read goes first.
    for (let i = 0; i < READ_MICROTASKS_MAX; i++) await null;
    if (this.#socket === null || this.#pool.isClosed) return this.cancel();
    this.#idleAtMs = sweep.nowMs();
    idle.push(this);
    sweep.add(this);
  }
}

/** Writes bytes between two Latin-1 texts. Short bytes are copied, to save system calls. */
async function writeAll(
  socket: Socket,
  before: string,
  body = NO_BYTES,
  after = "",
): Promise<void> {
  const parts = body.length <= SHORT_BUFFER_BYTES
    ? [joined(before, body, after)]
    : [joined(before, NO_BYTES, ""), body, latin1Bytes(after)];
  for (const part of parts) {
    for (let at = 0; at < part.length;) at += await socket.write(at ? part.subarray(at) : part);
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
