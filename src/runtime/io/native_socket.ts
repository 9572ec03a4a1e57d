// A client socket that the native event loop serves.
//
// An operation settles only after the kernel has finished with its buffers, and the descriptor is
// closed only when no operation is in flight. So neither a buffer nor a descriptor number can be
// reused while the kernel refers to it.
import { ECANCELED, type Libc, MSG_NOSIGNAL, systemError } from "../libc.ts";
import type { InputHandler, Socket } from "../socket.ts";
import type { CompletedSocket, Completions } from "./completions.ts";
import { type Buffers, type PolledSocket, type Poller } from "./poller.ts";

const SHUT_RD = 0;
const SHUT_WR = 1, SHUT_RDWR = 2;
const POLLIN = 1;

/** What a socket needs from its loop. */
export interface SocketLoop {
  readonly libc: Libc;
  readonly poller: Poller;
  readonly completions: Completions;
  /** Makes sure that the poller runs soon. */
  schedule(): void;
}

type Resolve = (result: number | Promise<number>) => void;

export class NativeSocket implements Socket, PolledSocket, CompletedSocket {
  reading: Buffers | null = null;
  writing: Buffers | null = null;
  mayHaveInput = true;
  /** Whether the FIN waits until the descriptor is closed, as `skipTimeWait()` requires. */
  defersFin = false;

  readonly #loop: SocketLoop;
  #resolveRead: Resolve | null = null;
  #handler: InputHandler | null = null;
  #onWritten: ((count: number) => void) | null = null;
  #onFailed: ((error: unknown) => void) | null = null;
  #readResult = 0;
  #writeResult = 0;
  /**
   * Reads that were started while another was in flight, which happens only in a lingering close.
   */
  #nextReads: (() => void)[] | null = null;
  #isClosed = false;

  /** Takes ownership of a non-blocking descriptor. Throws if the poller cannot add it. */
  constructor(loop: SocketLoop, readonly fd: number) {
    this.#loop = loop;
    loop.poller.add(this);
  }

  read(into: Buffers, handler: InputHandler | null = null): Promise<number> {
    if (this.#isClosed) return failure("recv", ECANCELED);
    if (this.reading !== null) return this.#readLater(into);
    this.#handler = handler;
    this.#startRead(into);
    return new Promise((resolve) => this.#resolveRead = resolve);
  }

  #startRead(into: Buffers): void {
    this.reading = into;
    this.#loop.poller.startRead(this);
    this.#loop.schedule();
  }

  async #readLater(into: Buffers): Promise<number> {
    await new Promise<void>((resolve) => (this.#nextReads ??= []).push(resolve));
    return this.read(into);
  }

  readv(into: readonly Uint8Array[]): Promise<number> {
    return this.read(into);
  }

  write(bytes: Buffers): Promise<number> {
    return new Promise((resolve, reject) => this.send(bytes, resolve, reject));
  }

  send(
    bytes: Buffers,
    onWritten: (count: number) => void,
    onFailed: (error: unknown) => void,
  ): void {
    if (this.#isClosed) return void failure("send", ECANCELED).catch(onFailed);
    if (this.writing !== null) throw new Error("Cannot write: a write is in flight");
    this.#onWritten = onWritten;
    this.#onFailed = onFailed;
    this.writing = bytes;
    this.#loop.poller.startWrite(this);
    this.#loop.schedule();
  }

  sendNow(bytes: Uint8Array, count: number): number {
    if (this.#isClosed || this.writing !== null) return 0;
    return Math.max(0, this.#loop.libc.send(this.fd, bytes as BufferSource, count, MSG_NOSIGNAL));
  }

  isReadable(): boolean {
    return this.#loop.libc.poll(Int32Array.of(this.fd, POLLIN), 1, 0) > 0;
  }

  finishRead(result: number): void {
    this.#readResult = result;
    this.#loop.completions.addRead(this);
  }

  finishWrite(result: number): void {
    this.#writeResult = result;
    this.#loop.completions.addWrite(this);
  }

  announceRead(): void {
    if (this.#readResult > 0 && !this.#isClosed) this.#handler?.announce(this.#readResult);
  }

  completeRead(): void {
    const resolve = this.#resolveRead!, result = this.#isClosed ? -ECANCELED : this.#readResult;
    this.reading = null;
    if (this.#isClosed) this.#closeIfIdle();
    const next = result > 0 ? this.#handler?.handle(result) ?? null : null;
    if (next !== null) return this.#startRead(next);
    resolve(result >= 0 ? result : failure("recv", -result));
    if (this.#nextReads === null) return;
    for (const start of this.#nextReads) start();
    this.#nextReads = null;
  }

  completeWrite(): void {
    const result = this.#isClosed ? -ECANCELED : this.#writeResult;
    this.writing = null;
    if (this.#isClosed) this.#closeIfIdle();
    if (result >= 0) this.#onWritten!(result);
    else this.#onFailed!(systemError("send", -result));
  }

  closeWrite(): Promise<void> {
    if (this.#isClosed) return failure("shutdown", ECANCELED);
    const isDone = this.#loop.libc.shutdown(this.fd, SHUT_WR) === 0;
    return isDone ? Promise.resolve() : Promise.reject(systemError("shutdown"));
  }

  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    // The shutdown ends the operations in flight.
    const sides = this.defersFin && this.writing === null ? SHUT_RD : SHUT_RDWR;
    if (!this.#closeIfIdle()) this.#loop.libc.shutdown(this.fd, sides);
  }

  #closeIfIdle(): boolean {
    if (this.reading !== null || this.writing !== null) return false;
    this.#loop.poller.remove(this);
    this.#loop.libc.close(this.fd);
    return true;
  }
}

function failure(call: string, error: number): Promise<never> {
  return Promise.reject(systemError(call, error));
}
