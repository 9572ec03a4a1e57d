// The io_uring back end: all reads and writes of a round take one system call.
//
// Each receive names the connection's own buffer. Multishot receives into shared buffers measured
// no faster, and would need a copy and a way to pause a client.
import { URING_ENTRIES } from "../../limits.ts";
import { addressOf, type Libc, MSG_NOSIGNAL, signalEventFd } from "../libc.ts";
import { BlockedWrites } from "./blocked_writes.ts";
import { MESSAGE_WORDS_MAX, writeMessageHeader } from "./message_header.ts";
import {
  type Buffers,
  isRetryable,
  lengthOf,
  type PolledSocket,
  type Poller,
  READINESS,
} from "./poller.ts";
import { type UringOptions, UringQueues } from "./uring_queues.ts";

const OP_POLL_ADD = 6, OP_SENDMSG = 9, OP_RECVMSG = 10, OP_SEND = 26, OP_RECV = 27;
/** Skips the first attempt to receive, which would find nothing. */
const POLL_FIRST = 1 << 16;
const POLLIN = 1;

/** The user data of an operation is its descriptor times two, plus 1 for a write. */
const WRITE = 1;
/** The user data of the polls for the watched descriptor, and for `BlockedWrites`. */
const WATCH_USER_DATA = -1, BLOCKED_WRITES_USER_DATA = -2;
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
  readonly #blocked: BlockedWrites;
  #isPollingBlocked = false;

  /** Throws if the kernel lacks or forbids io_uring. */
  constructor(libc: Libc, eventFd: number, options: Partial<UringOptions> = {}) {
    const open = (entryCount: number) => new UringQueues(libc, eventFd, { entryCount, ...options });
    try {
      this.#queues = open(URING_ENTRIES);
    } catch {
      this.#queues = open(ONE_PAGE_ENTRIES);
    }
    this.#eventFd = eventFd;
    this.#blocked = new BlockedWrites(libc);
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
    if (reading === READINESS) return this.#startPoll(fd, fd * 2);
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
    this.#startPoll(fd, WATCH_USER_DATA);
  }

  #startPoll(fd: number, userData: number): void {
    while (this.#queues.isFull) this.#queues.enter(false);
    this.#queues.push(OP_POLL_ADD, fd, 0, 0, POLLIN, userData);
  }

  poll(mayWait: boolean): number {
    const queues = this.#queues;
    queues.enter(mayWait);
    if (queues.queuedCount === 0) this.#headersEnd = 0;
    let count = 0;
    while (queues.next()) {
      const { userData, result } = queues;
      if (userData < 0) this.#finishPoll(userData);
      else if (this.#finish(this.#sockets[userData >> 1]!, userData & WRITE, result)) count++;
    }
    if (this.#blocked.count > 0 && !this.#isPollingBlocked) {
      this.#isPollingBlocked = true;
      this.#startPoll(this.#blocked.fd, BLOCKED_WRITES_USER_DATA);
    }
    return count;
  }

  /** Returns false if the operation has to be repeated, and so is still in flight. */
  #finish(socket: PolledSocket, direction: number, result: number): boolean {
    if (direction === WRITE) {
      if (isRetryable(result) && (result = this.#blocked.add(socket.fd)) === 0) return false;
      socket.finishWrite(result);
      return true;
    }
    socket.mayHaveInput = result === lengthOf(socket.reading!);
    if (isRetryable(result)) this.startRead(socket);
    else socket.finishRead(result);
    return !isRetryable(result);
  }

  #finishPoll(userData: number): void {
    if (userData === WATCH_USER_DATA) {
      this.#isWatching = false;
      this.isWatchedReady = true;
      return;
    }
    this.#isPollingBlocked = false;
    for (const fd of this.#blocked.takeReady()) this.startWrite(this.#sockets[fd]!);
  }

  enableSignal(): void {
    this.#queues.signals = true;
    // Operations that completed while signals were off did not signal the eventfd.
    if (this.#queues.hasCompletions || this.hasQueued) signalEventFd(this.#eventFd);
  }

  disableSignal(): void {
    this.#queues.signals = false;
  }
}
