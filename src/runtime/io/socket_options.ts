// Sets the TCP options of a client's descriptor.
import { SECONDS_MAX } from "../keepalive.ts";
import type { Libc } from "../libc.ts";

const SOL_SOCKET = 1, SO_KEEPALIVE = 9, IPPROTO_TCP = 6, TCP_NODELAY = 1, TCP_KEEPIDLE = 4;

const value = new Int32Array(new ArrayBuffer(4));

/**
 * Disables Nagle's algorithm, and enables keepalive probes after `keepaliveS` of silence unless
 * that is 0.
 */
export function setTcpOptions(libc: Libc, fd: number, keepaliveS: number): void {
  setOption(libc, fd, IPPROTO_TCP, TCP_NODELAY, 1);
  setOption(libc, fd, SOL_SOCKET, SO_KEEPALIVE, keepaliveS === 0 ? 0 : 1);
  if (keepaliveS === 0) return;
  setOption(libc, fd, IPPROTO_TCP, TCP_KEEPIDLE, Math.min(keepaliveS, SECONDS_MAX));
}

/**
 * Sets a socket option. A failure is ignored: it means that the client has left, which the first
 * read reports.
 */
function setOption(libc: Libc, fd: number, level: number, name: number, to: number): void {
  value[0] = to;
  libc.setsockopt(fd, level, name, value, 4);
}
