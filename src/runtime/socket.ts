// The socket interface, and its implementations on Deno's connections.
//
// `conn.read()` and `conn.write()` wrap operations of Deno's core. Their support for `ref()` and
// streams is not needed here, and took 8 % of the server's CPU for GETs in batches of 16. So the
// core is called directly, with the public API as the fallback for other versions.
import { type RuntimeCore, runtimeCore } from "./core.ts";
import { noteFallback } from "./fallbacks.ts";
import { findConnection, shutDownConnection } from "./received_bytes.ts";
import { noteRuntimeWork } from "./runtime_work.ts";

/** Takes input directly from the native event loop, which saves a promise for each request. */
export interface InputHandler {
  /**
   * `count` bytes have arrived. Called for all sockets that are ready together, before `handle()`
   * is called for any of them.
   */
  announce(count: number): void;
  /** Uses the bytes. Returns the buffer for the next read, or null to settle the promise. */
  handle(count: number): Uint8Array | null;
}

export interface Socket {
  /** The descriptor of a TCP socket, or −1 if it is unknown. The first access may take a search. */
  readonly fd?: number;
  /**
   * Resolves to the number of bytes read, or 0 at the end of input. Rejects after a reset or
   * `close()`. The runtime's sockets ignore `handler`.
   */
  read(into: Uint8Array, handler?: InputHandler): Promise<number>;
  /** Resolves to the number of bytes written, at least 1. */
  write(bytes: Uint8Array): Promise<number>;
  /** Reads into several buffers with one system call. The runtime's sockets lack this method. */
  readv?(into: readonly Uint8Array[]): Promise<number>;
  /**
   * Writes one or several buffers. The callbacks never run during the call. The runtime's sockets
   * lack this method.
   */
  send?(
    bytes: Uint8Array | readonly Uint8Array[],
    onWritten: (count: number) => void,
    onFailed: (error: unknown) => void,
  ): void;
  /**
   * Writes as much of `bytes[0..count)` as fits without waiting, and returns that number. It is 0
   * after an error, which `write()` then reports. The runtime's sockets lack this method.
   */
  sendNow?(bytes: Uint8Array, count: number): number;
  /** Whether a read would not have to wait. The runtime's sockets lack this method. */
  isReadable?(): boolean;
  /** Shuts down the sending side. Rejects if the client has disconnected. */
  closeWrite(): Promise<void>;
  /** Fails a blocked write if possible. On the runtime's sockets, `close()` leaves it pending. */
  abortWrite?(): void;
  close(): void;
}

/** Whether the fast path is available. */
export const hasFastPath = runtimeCore !== null;

/** Whether the native event loop serves a socket. */
export function isNative(socket: Socket): boolean {
  return socket.send !== undefined;
}

/** Writes all bytes. Returns null if that needed no wait. */
export function writeAll(socket: Socket, bytes: Uint8Array): Promise<void> | null {
  const sentBytes = bytes.length === 0 ? 0 : socket.sendNow?.(bytes, bytes.length) ?? 0;
  return sentBytes === bytes.length ? null : writeFrom(socket, bytes, sentBytes);
}

async function writeFrom(socket: Socket, bytes: Uint8Array, start: number): Promise<void> {
  let at = start;
  while (at < bytes.length) at += await socket.write(at === 0 ? bytes : bytes.subarray(at));
}

export function socketOf(conn: Deno.Conn): Socket {
  if (runtimeCore === null) return new PublicSocket(conn);
  const resource = (conn as unknown as Record<symbol, unknown>)[runtimeCore.internalRidSymbol];
  if (typeof resource === "number") return new CoreSocket(runtimeCore, conn, resource);
  noteFallback("sockets");
  return new PublicSocket(conn);
}

export class PublicSocket implements Socket {
  readonly #conn: Deno.Conn;
  #fd: number | null = null;

  constructor(conn: Deno.Conn) {
    this.#conn = conn;
  }

  get fd(): number {
    const { remoteAddr, localAddr } = this.#conn as Deno.TcpConn;
    this.#fd ??= findConnection(remoteAddr, [localAddr.port]);
    return this.#fd;
  }

  async read(into: Uint8Array): Promise<number> {
    return await this.#conn.read(into) ?? 0;
  }

  write(bytes: Uint8Array): Promise<number> {
    noteRuntimeWork();
    return this.#conn.write(bytes);
  }

  closeWrite(): Promise<void> {
    return (this.#conn as Deno.TcpConn).closeWrite();
  }

  abortWrite(): void {
    shutDownConnection(this.#conn as Deno.TcpConn);
  }

  close(): void {
    this.#conn.close();
  }
}

class CoreSocket extends PublicSocket {
  readonly #core: RuntimeCore;
  readonly #resource: number;

  constructor(core: RuntimeCore, conn: Deno.Conn, resource: number) {
    super(conn);
    this.#core = core;
    this.#resource = resource;
  }

  override read(into: Uint8Array): Promise<number> {
    return this.#core.read(this.#resource, into);
  }

  override write(bytes: Uint8Array): Promise<number> {
    noteRuntimeWork();
    return this.#core.write(this.#resource, bytes);
  }
}
