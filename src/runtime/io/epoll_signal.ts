// Signals an eventfd when an epoll instance has events.
//
// The runtime can wait for an eventfd but not for an epoll descriptor. A poll request of Linux AIO
// (4.18 and later) connects the two without a thread, and the default seccomp profiles of
// containers allow it.
import { addressOf, checked, type Libc, signalEventFd, storeLong, systemError } from "../libc.ts";
import { AIO_CALLS, FLAG_RESFD, IO_EVENT, IOCB } from "./aio_structures.ts";

const CMD_POLL = 5, POLLIN = 1;

export class EpollSignal {
  readonly #libc: Libc;
  readonly #context: bigint;
  readonly #request = new Uint32Array(IOCB.words);
  readonly #requests = new Uint32Array(new ArrayBuffer(8));
  readonly #event = new Uint8Array(new ArrayBuffer(4 * IO_EVENT.words));
  #isSubmitted = false;

  /** Throws if the kernel lacks or forbids AIO poll requests. */
  constructor(libc: Libc, epollFd: number, eventFd: number) {
    const context = new BigInt64Array(1), request = this.#request;
    checked("io_setup", libc.io_setup(AIO_CALLS.setup, 1, context));
    this.#libc = libc;
    this.#context = context[0];
    request[IOCB.opcode] = CMD_POLL;
    request[IOCB.fd] = epollFd;
    // A poll request stores its event mask in the `buffer` field.
    request[IOCB.buffer] = POLLIN;
    request[IOCB.flags] = FLAG_RESFD;
    request[IOCB.resultFd] = eventFd;
    storeLong(this.#requests, 0, addressOf(request));
    if (!this.#submit()) throw systemError("io_submit");
  }

  /** Requests one signal. It comes at once if there are events already. */
  arm(): void {
    const libc = this.#libc, context = this.#context;
    if (
      this.#isSubmitted && libc.io_getevents(AIO_CALLS.getEvents, context, 0, 1, this.#event, 0) < 1
    ) {
      return;
    }
    // The kernel is short of memory. An early signal makes the loop poll the sockets and arm again.
    if (!this.#submit()) signalEventFd(this.#request[IOCB.resultFd]);
  }

  #submit(): boolean {
    this.#isSubmitted =
      this.#libc.io_submit(AIO_CALLS.submit, this.#context, 1, this.#requests) === 1;
    return this.#isSubmitted;
  }
}
