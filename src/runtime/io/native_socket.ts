// A client socket that the native event loop serves.
//
// An operation settles only after the kernel has finished with its buffers, and the descriptor is closed only when no
// operation is in flight. So neither a buffer nor a descriptor number can be reused while the kernel refers to it.
import { ECANCELED, type Libc, systemError } from "../libc.ts";
import type { Socket } from "../socket.ts";
import type { Buffers, PolledSocket, Poller } from "./poller.ts";

const SHUT_WR = 1, SHUT_RDWR = 2;

/** What a socket needs from its loop. */
export interface SocketLoop {
  readonly libc: Libc;
  readonly poller: Poller;
  /** Makes sure that the poller runs soon. */
  schedule(): void;
}

type Resolve = (result: number | Promise<number>) => void;

/** The resolver of the promise made last. One executor serves all promises, so that no closure is made for each. */
let lastResolve: Resolve;
function keepResolve(resolve: Resolve): void {
  lastResolve = resolve;
}

export class NativeSocket implements Socket, PolledSocket {
  reading: Buffers | null = null;
  writing: Buffers | null = null;
  mayHaveInput = true;

  readonly #loop: SocketLoop;
  #resolveRead: Resolve | null = null;
  #resolveWrite: Resolve | null = null;
  /** Reads that were started while one was in flight. Only a lingering close does that. */
  #nextReads: (() => void)[] | null = null;
  #isClosed = false;

  /** Takes ownership of a non-blocking descriptor. Throws if the poller cannot add it. */
  constructor(loop: SocketLoop, readonly fd: number) {
    this.#loop = loop;
    loop.poller.add(this);
  }

  read(into: Buffers): Promise<number> {
    if (this.#isClosed) return failure("recv", ECANCELED);
    if (this.reading !== null) return this.#readLater(into);
    const promise = new Promise<number>(keepResolve);
    this.#resolveRead = lastResolve;
    this.reading = into;
    this.#loop.poller.startRead(this);
    this.#loop.schedule();
    return promise;
  }

  async #readLater(into: Buffers): Promise<number> {
    await new Promise<void>((resolve) => (this.#nextReads ??= []).push(resolve));
    return this.read(into);
  }

  write(bytes: Buffers): Promise<number> {
    if (this.#isClosed) return failure("send", ECANCELED);
    if (this.writing !== null) throw new Error("Cannot write: a write is in flight");
    const promise = new Promise<number>(keepResolve);
    this.#resolveWrite = lastResolve;
    this.writing = bytes;
    this.#loop.poller.startWrite(this);
    this.#loop.schedule();
    return promise;
  }

  readv(into: readonly Uint8Array[]): Promise<number> {
    return this.read(into);
  }

  writev(pieces: readonly Uint8Array[]): Promise<number> {
    return this.write(pieces);
  }

  finishRead(result: number): void {
    this.reading = null;
    this.#settle(this.#resolveRead!, "recv", result);
    if (this.#nextReads === null) return;
    for (const start of this.#nextReads) start();
    this.#nextReads = null;
  }

  finishWrite(result: number): void {
    this.writing = null;
    this.#settle(this.#resolveWrite!, "send", result);
  }

  #settle(resolve: Resolve, call: string, result: number): void {
    if (this.#isClosed) {
      resolve(failure(call, ECANCELED));
      this.#closeIfIdle();
    } else resolve(result >= 0 ? result : failure(call, -result));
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
    if (!this.#closeIfIdle()) this.#loop.libc.shutdown(this.fd, SHUT_RDWR);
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
