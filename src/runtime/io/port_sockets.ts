// Finds the TCP sockets on a port, whose descriptors the runtime does not reveal, on Linux.
import { errno, type Libc } from "../libc.ts";
import { SocketAddress } from "./socket_address.ts";

const IPPROTO_TCP = 6, TCP_INFO = 11, EBADF = 9;
/**
 * A scan ends after this many consecutive unused descriptors. A new one gets the lowest unused
 * number, but other threads may have closed lower ones since.
 */
const UNUSED_FDS_MAX = 1024;

/** The start of `struct tcp_info`. */
const info = new Uint8Array(new ArrayBuffer(8)), length = new Int32Array(new ArrayBuffer(4));

/** Returns the listeners and connections with this local port. */
export function socketsOnPort(libc: Libc, port: number): number[] {
  const address = new SocketAddress(libc), fds: number[] = [];
  for (let fd = 0, unused = 0; unused < UNUSED_FDS_MAX; fd++) {
    length[0] = info.length;
    const isTcp = libc.getsockopt(fd, IPPROTO_TCP, TCP_INFO, info, length) === 0;
    unused = !isTcp && errno() === EBADF ? unused + 1 : 0;
    if (isTcp && address.localOf(fd)?.port === port) fds.push(fd);
  }
  return fds;
}
