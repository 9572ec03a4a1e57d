// Waits for space in the sockets on which an io_uring send has failed with EAGAIN.
//
// Every poll of io_uring also ends on POLLRDHUP. Once a client has shut down its sending side, a
// send to its full socket therefore fails with EAGAIN, and repeating it would spin. An epoll
// instance reports only the events that it is asked for, so such sockets wait there, and io_uring
// polls that instance.
import { EPOLL_EVENTS_MAX } from "../../limits.ts";
import { checked, errno, type Libc, O_CLOEXEC } from "../libc.ts";
import {
  EPOLL_CTL_ADD,
  EPOLL_CTL_DEL,
  epollControl,
  EPOLLOUT,
  EVENT_DATA,
  EVENT_WORDS,
} from "./epoll_events.ts";

export class BlockedWrites {
  /**
   * The epoll instance. It is readable while one of its sockets has space, has failed, or was shut
   * down in both directions.
   */
  readonly fd: number;
  count = 0;

  readonly #libc: Libc;
  readonly #events = new Int32Array(EPOLL_EVENTS_MAX * EVENT_WORDS);

  /** Throws if the system refuses. */
  constructor(libc: Libc) {
    this.#libc = libc;
    this.fd = checked("epoll_create1", libc.epoll_create1(O_CLOEXEC));
  }

  /** Starts to wait for space in a socket. Returns 0, or a negated error number. */
  add(socketFd: number): number {
    if (epollControl(this.#libc, this.fd, EPOLL_CTL_ADD, socketFd, EPOLLOUT) < 0) return -errno();
    this.count++;
    return 0;
  }

  /** Removes the sockets that are ready, and returns their descriptors. */
  takeReady(): number[] {
    const ready: number[] = [], events = this.#events;
    const count = this.#libc.epoll_wait(this.fd, events, EPOLL_EVENTS_MAX, 0);
    for (let i = 0; i < count; i++) ready.push(events[i * EVENT_WORDS + EVENT_DATA]);
    for (const fd of ready) epollControl(this.#libc, this.fd, EPOLL_CTL_DEL, fd, 0);
    this.count -= ready.length;
    return ready;
  }
}
