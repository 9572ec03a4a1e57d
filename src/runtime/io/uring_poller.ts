// The io_uring back end: all reads and writes of a round take one system call.
//
// Each receive names the connection's own buffer. Multishot receives into shared buffers measured no faster, and would
// need a copy and a way to pause a client.
import { URING_ENTRIES } from "../../limits.ts";
import { addressOf, type Libc, signalEventFd } from "../libc.ts";
import { MESSAGE_WORDS_MAX, writeMessageHeader } from "./message_header.ts";
import { type Buffers, lengthOf, type PolledSocket, type Poller } from "./poller.ts";
import { UringQueues } from "./uring_queues.ts";

const OP_POLL_ADD = 6, OP_SENDMSG = 9, OP_RECVMSG = 10, OP_SEND = 26, OP_RECV = 27;
/** Skips the first attempt to receive, which would find nothing. */
const POLL_FIRST = 1 << 16;
const POLLIN = 1, MSG_NOSIGNAL = 0x4000;

/** The user data of an operation is its descriptor times two, plus 1 for a write. */
const WRITE = 1, WATCH = -1;
/** Before Linux 6.10 each queue has to fit one page. */
const ONE_PAGE_ENTRIES = 64;
/** Room for the headers of vectored operations, which the kernel copies when they are submitted. */
const HEADER_WORDS = 16 * MESSAGE_WORDS_MAX;

export class UringPoller implements Poller {
  readonly name = "uring";
  isWatchedReady = false;

  readonly #queues: UringQueues;
  readonly #eventFd: number;
  readonly #sockets: (PolledSocket | null)[] = [];
  readonly #headers = new Uint32Array(HEADER_WORDS);
  #headersEnd = 0;
  #isWatching = false;

  /** Throws if the kernel lacks or forbids io_uring. */
  constructor(libc: Libc, eventFd: number, entryCount: number = URING_ENTRIES) {
    try {
      this.#queues = new UringQueues(libc, entryCount, eventFd);
    } catch {
      this.#queues = new UringQueues(libc, ONE_PAGE_ENTRIES, eventFd);
    }
    this.#eventFd = eventFd;
  }

  get hasQueued(): boolean {
    return this.#queues.queuedCount > 0;
  }

  add(socket: PolledSocket): void {
    while (this.#sockets.length <= socket.fd) this.#sockets.push(null);
    this.#sockets[socket.fd] = socket;
  }

  remove(socket: PolledSocket): void {
    this.#sockets[socket.fd] = null;
  }

  startRead({ fd, reading, mayHaveInput }: PolledSocket): void {
    const first = mayHaveInput ? 0 : POLL_FIRST;
    this.#start(OP_RECV | first, OP_RECVMSG | first, fd, reading!, 0, fd * 2);
  }

  startWrite({ fd, writing }: PolledSocket): void {
    this.#start(OP_SEND, OP_SENDMSG, fd, writing!, MSG_NOSIGNAL, fd * 2 + WRITE);
  }

  #start(
    plain: number,
    vectored: number,
    fd: number,
    buffers: Buffers,
    flags: number,
    userData: number,
  ): void {
    const queues = this.#queues;
    while (queues.isFull) queues.enter(false);
    if (buffers instanceof Uint8Array) {
      queues.push(plain, fd, addressOf(buffers), buffers.length, flags, userData);
      return;
    }
    while (this.#headersEnd + MESSAGE_WORDS_MAX > HEADER_WORDS && queues.queuedCount > 0) {
      queues.enter(false);
    }
    const at = queues.queuedCount === 0 ? 0 : this.#headersEnd;
    this.#headersEnd = writeMessageHeader(this.#headers, at, buffers);
    queues.push(vectored, fd, addressOf(this.#headers) + at * 4, 1, flags, userData);
  }

  watch(fd: number): void {
    if (this.#isWatching) return;
    this.#isWatching = true;
    while (this.#queues.isFull) this.#queues.enter(false);
    this.#queues.push(OP_POLL_ADD, fd, 0, 0, POLLIN, WATCH);
  }

  poll(mayWait: boolean): number {
    const queues = this.#queues;
    queues.enter(mayWait);
    if (queues.queuedCount === 0) this.#headersEnd = 0;
    let count = 0;
    while (queues.next()) {
      const { userData, result } = queues;
      if (userData === WATCH) {
        this.#isWatching = false;
        this.isWatchedReady = true;
        continue;
      }
      const socket = this.#sockets[userData >> 1]!;
      if ((userData & WRITE) !== 0) socket.finishWrite(result);
      else {
        socket.mayHaveInput = result === lengthOf(socket.reading!);
        socket.finishRead(result);
      }
      count++;
    }
    return count;
  }

  enableSignal(): void {
    this.#queues.signals = true;
    // What completed before was not signalled.
    if (this.#queues.hasCompletions || this.hasQueued) signalEventFd(this.#eventFd);
  }

  disableSignal(): void {
    this.#queues.signals = false;
  }
}
