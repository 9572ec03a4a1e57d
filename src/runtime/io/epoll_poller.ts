// The epoll back end, for systems without io_uring. Sockets are edge-triggered.
import { EPOLL_EVENTS_MAX } from "../../limits.ts";
import {
  checked,
  EAGAIN,
  EINTR,
  errno,
  type Libc,
  MSG_NOSIGNAL,
  O_CLOEXEC,
  signalEventFd,
} from "../libc.ts";
import {
  EPOLL_CTL_ADD,
  EPOLL_CTL_MOD,
  epollControl,
  EPOLLERR,
  EPOLLET,
  EPOLLHUP,
  EPOLLIN,
  EPOLLONESHOT,
  EPOLLOUT,
  EPOLLRDHUP,
  EVENT_DATA,
  EVENT_WORDS,
} from "./epoll_events.ts";
import { EpollSignal } from "./epoll_signal.ts";
import { MESSAGE_WORDS_MAX, writeMessageHeader } from "./message_header.ts";
import { isRetryable, lengthOf, type PolledSocket, type Poller, READINESS } from "./poller.ts";

const INPUT_EVENTS = EPOLLIN | EPOLLRDHUP | EPOLLET;
const END_EVENTS = EPOLLERR | EPOLLHUP | EPOLLRDHUP;

/** What is known about a socket. */
interface Entry {
  readonly socket: PolledSocket;
  /** Whether a read waits for the socket to become readable. */
  awaitsInput: boolean;
  /** Whether a write waits for the socket to become writable. */
  awaitsOutput: boolean;
  /** The peer has closed its side, so a short read does not mean that the next one would block. */
  hasEnded: boolean;
}

export class EpollPoller implements Poller {
  readonly name = "epoll";
  isWatchedReady = false;

  readonly #libc: Libc;
  readonly #fd: number;
  readonly #eventFd: number;
  readonly #signal: EpollSignal;
  readonly #events = new Int32Array(EPOLL_EVENTS_MAX * EVENT_WORDS);
  readonly #header = new Uint32Array(MESSAGE_WORDS_MAX);
  readonly #entries: (Entry | null)[] = [];
  /** Operations to try in the next round. */
  readonly #reads: Entry[] = [];
  readonly #writes: Entry[] = [];
  #watchedFd = -1;
  #hasSkippedWait = false;
  #finishedCount = 0;

  /** Throws if the system refuses. */
  constructor(libc: Libc, eventFd: number) {
    this.#libc = libc;
    this.#eventFd = eventFd;
    this.#fd = checked("epoll_create1", libc.epoll_create1(O_CLOEXEC));
    try {
      this.#signal = new EpollSignal(libc, this.#fd, eventFd);
    } catch (error) {
      libc.close(this.#fd);
      throw error;
    }
  }

  get hasQueued(): boolean {
    return this.#reads.length > 0 || this.#writes.length > 0;
  }

  add(socket: PolledSocket): void {
    const { fd } = socket;
    checked("epoll_ctl", epollControl(this.#libc, this.#fd, EPOLL_CTL_ADD, fd, INPUT_EVENTS));
    while (this.#entries.length <= fd) this.#entries.push(null);
    this.#entries[fd] = { socket, awaitsInput: false, awaitsOutput: false, hasEnded: false };
  }

  /** Forgets the socket. Closing its descriptor removes it from the epoll instance. */
  remove(socket: PolledSocket): void {
    this.#entries[socket.fd] = null;
  }

  startRead(socket: PolledSocket): void {
    const entry = this.#entries[socket.fd]!;
    if (socket.mayHaveInput) this.#reads.push(entry);
    else entry.awaitsInput = true;
  }

  startWrite(socket: PolledSocket): void {
    this.#writes.push(this.#entries[socket.fd]!);
  }

  watch(fd: number): void {
    const operation = this.#watchedFd === fd ? EPOLL_CTL_MOD : EPOLL_CTL_ADD;
    checked("epoll_ctl", epollControl(this.#libc, this.#fd, operation, fd, EPOLLIN | EPOLLONESHOT));
    this.#watchedFd = fd;
  }

  poll(mayWait: boolean): number {
    const reads = this.#reads, writes = this.#writes;
    this.#finishedCount = 0;
    for (let i = 0; i < writes.length; i++) this.#write(writes[i]);
    // Setting an array's length to 0 would free its storage.
    while (writes.length > 0) writes.pop();
    for (let i = 0; i < reads.length; i++) this.#read(reads[i]);
    while (reads.length > 0) reads.pop();
    // Skip `epoll_wait()` after finishing operations, because the next round usually calls it
    // anyway. Never skip it twice in a row, so that other sockets are not starved.
    const hasFinished = this.#finishedCount > 0;
    this.#hasSkippedWait = hasFinished && mayWait && !this.#hasSkippedWait;
    if (!this.#hasSkippedWait) this.#handleEvents(mayWait && !hasFinished);
    return this.#finishedCount;
  }

  #handleEvents(waits: boolean): void {
    const events = this.#events;
    const count = this.#libc.epoll_wait(this.#fd, events, EPOLL_EVENTS_MAX, waits ? -1 : 0);
    if (count < 0 && errno() !== EINTR) checked("epoll_wait", count);
    for (let at = 0; at < count * EVENT_WORDS; at += EVENT_WORDS) {
      const ready = events[at], fd = events[at + EVENT_DATA];
      if (fd === this.#watchedFd) {
        this.isWatchedReady = true;
        continue;
      }
      const entry = this.#entries[fd];
      if (entry === null) continue;
      if ((ready & END_EVENTS) !== 0) entry.hasEnded = true;
      if (entry.awaitsOutput && (ready & (EPOLLOUT | END_EVENTS)) !== 0) this.#write(entry);
      if ((ready & (EPOLLIN | END_EVENTS)) === 0) continue;
      entry.socket.mayHaveInput = true;
      if (entry.awaitsInput) this.#read(entry);
    }
  }

  #read(entry: Entry): void {
    const { socket } = entry, buffers = socket.reading!;
    const result = buffers === READINESS ? 1 : resultOf(
      buffers instanceof Uint8Array
        ? this.#libc.recv(socket.fd, buffers as BufferSource, buffers.length, 0)
        : this.#libc.recvmsg(socket.fd, this.#headerOf(buffers), 0),
    );
    // Retry an interrupted call now. Events are edge-triggered, so none would report this input
    // again.
    if (result === -EINTR) return this.#read(entry);
    socket.mayHaveInput = entry.hasEnded || result === lengthOf(buffers);
    entry.awaitsInput = result === -EAGAIN;
    if (entry.awaitsInput) return;
    this.#finishedCount++;
    socket.finishRead(result);
  }

  #write(entry: Entry): void {
    const libc = this.#libc, { socket } = entry, { fd } = socket, buffers = socket.writing!;
    let result = resultOf(
      buffers instanceof Uint8Array
        ? libc.send(fd, buffers as BufferSource, buffers.length, MSG_NOSIGNAL)
        : libc.sendmsg(fd, this.#headerOf(buffers), MSG_NOSIGNAL),
    );
    const isBlocked = isRetryable(result);
    if (isBlocked !== entry.awaitsOutput || result === -EINTR) {
      // Request EPOLLOUT only while the write is blocked, because a Unix socket reports space each
      // time its peer reads.
      const events = INPUT_EVENTS | (isBlocked ? EPOLLOUT : 0);
      const isChanged = epollControl(libc, this.#fd, EPOLL_CTL_MOD, fd, events) === 0;
      if (isBlocked && !isChanged) result = -errno();
      entry.awaitsOutput = isBlocked && isChanged;
    }
    if (entry.awaitsOutput) return;
    this.#finishedCount++;
    socket.finishWrite(result);
  }

  #headerOf(buffers: readonly Uint8Array[]): Uint32Array<ArrayBuffer> {
    writeMessageHeader(this.#header, 0, buffers);
    return this.#header;
  }

  enableSignal(): void {
    if (this.hasQueued) signalEventFd(this.#eventFd);
    else this.#signal.arm();
  }

  /** Does nothing. A request that is still armed signals once more, which is harmless. */
  disableSignal(): void {}
}

function resultOf(returned: number): number {
  return returned >= 0 ? returned : -errno();
}
