// Asynchronous reads of files that are open for direct I/O, through Linux AIO.
//
// The runtime hands each read to a thread of its pool, which costs two context switches. Here the
// reads of a round take one system call, and an eventfd reports their completion to the native
// loop. AIO is used with both back ends, because containers usually forbid io_uring.
import {
  addressOf,
  checked,
  EAGAIN,
  errno,
  type Libc,
  O_CLOEXEC,
  O_NONBLOCK,
  storeLong,
} from "../libc.ts";
import { AIO_CALLS, FLAG_RESFD, IO_EVENT, IOCB } from "./aio_structures.ts";
import type { EventLoop } from "./event_loop.ts";

/**
 * Makes a read fail with EAGAIN instead of blocking the thread, for example on a lock that a slow
 * write holds.
 */
export const RWF_NOWAIT = 8;

export class FileReads {
  readonly #libc: Libc;
  readonly #context: bigint;
  readonly #eventFd: number;
  readonly #signalCount = new Uint8Array(new ArrayBuffer(8));
  /** One `struct iocb` per slot. A read's user data is the index of its slot. */
  readonly #requests: Uint32Array;
  readonly #events: Int32Array<ArrayBuffer>;
  /** The addresses of the requests that `#submit()` passes to the kernel. */
  readonly #addresses: Uint32Array<ArrayBuffer>;
  readonly #resolvers: ((result: number) => void)[] = [];
  readonly #freeSlots: number[];
  readonly #queuedSlots: number[] = [];

  /** At most `countMax` reads may be in flight. Throws if the kernel lacks or forbids AIO. */
  constructor(loop: EventLoop, readonly countMax: number) {
    const libc = this.#libc = loop.libc, context = new BigInt64Array(1);
    checked("io_setup", libc.io_setup(AIO_CALLS.setup, countMax, context));
    this.#context = context[0];
    this.#eventFd = checked("eventfd", libc.eventfd(0, O_CLOEXEC | O_NONBLOCK));
    this.#requests = new Uint32Array(new ArrayBuffer(4 * IOCB.words * countMax));
    this.#events = new Int32Array(new ArrayBuffer(4 * IO_EVENT.words * countMax));
    this.#addresses = new Uint32Array(new ArrayBuffer(8 * countMax));
    this.#freeSlots = Array.from({ length: countMax }, (_, slot) => slot);
    loop.watch(this.#eventFd, () => this.#complete());
  }

  /** Resolves to the number of bytes read, or to a negated error number. */
  read(fd: number, into: Uint8Array, offset: number): Promise<number> {
    const slot = this.#freeSlots.pop()!, requests = this.#requests, at = slot * IOCB.words;
    requests[at + IOCB.userData] = slot;
    requests[at + IOCB.readFlags] = RWF_NOWAIT;
    requests[at + IOCB.fd] = fd;
    storeLong(requests, at + IOCB.buffer, addressOf(into));
    requests[at + IOCB.length] = into.length;
    storeLong(requests, at + IOCB.offset, offset);
    requests[at + IOCB.flags] = FLAG_RESFD;
    requests[at + IOCB.resultFd] = this.#eventFd;
    if (this.#queuedSlots.push(slot) === 1) queueMicrotask(this.#submit);
    return new Promise((resolve) => this.#resolvers[slot] = resolve);
  }

  readonly #submit = (): void => {
    const slots = this.#queuedSlots, addresses = this.#addresses, base = addressOf(this.#requests);
    for (let i = 0; i < slots.length; i++) {
      storeLong(addresses, 2 * i, base + 4 * IOCB.words * slots[i]);
    }
    const count = this.#libc.io_submit(AIO_CALLS.submit, this.#context, slots.length, addresses);
    const failure = count < 0 ? -errno() : -EAGAIN;
    for (let i = Math.max(0, count); i < slots.length; i++) this.#finish(slots[i], failure);
    slots.length = 0;
  };

  #complete(): boolean {
    const libc = this.#libc, events = this.#events;
    libc.read(this.#eventFd, this.#signalCount, 8);
    // With a minimum of 0 events the call does not wait.
    const count = libc.io_getevents(
      AIO_CALLS.getEvents,
      this.#context,
      0,
      this.countMax,
      events,
      0,
    );
    for (let at = 0; at < count * IO_EVENT.words; at += IO_EVENT.words) {
      this.#finish(events[at + IO_EVENT.userData], events[at + IO_EVENT.result]);
    }
    return false;
  }

  #finish(slot: number, result: number): void {
    this.#freeSlots.push(slot);
    this.#resolvers[slot](result);
  }
}
