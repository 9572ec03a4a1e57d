// Constants and the event structure of epoll(7).
import { type Libc } from "../libc.ts";

export const EPOLL_CTL_ADD = 1, EPOLL_CTL_DEL = 2, EPOLL_CTL_MOD = 3;
export const EPOLLIN = 1, EPOLLOUT = 4, EPOLLERR = 8, EPOLLHUP = 0x10, EPOLLRDHUP = 0x2000;
export const EPOLLONESHOT = 1 << 30, EPOLLET = 1 << 31;

/** `struct epoll_event` is packed on x86-64 only. */
export const EVENT_WORDS = Deno.build.arch === "x86_64" ? 3 : 4;
export const EVENT_DATA = EVENT_WORDS - 2;

const event = new Int32Array(new ArrayBuffer(EVENT_WORDS * 4));

/** `epoll_ctl()`, with the descriptor as the event's data. */
export function epollControl(
  libc: Libc,
  epollFd: number,
  operation: number,
  fd: number,
  events: number,
): number {
  event[0] = events;
  event[EVENT_DATA] = fd;
  return libc.epoll_ctl(epollFd, operation, fd, event);
}
