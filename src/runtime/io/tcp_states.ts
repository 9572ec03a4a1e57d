// Asks the kernel about TCP connections whose state the runtime does not report, on Linux.
import { boundLibc, errno, type Libc } from "../libc.ts";
import { SocketAddress } from "./socket_address.ts";

const IPPROTO_TCP = 6, TCP_INFO = 11, EBADF = 9;
const TCP_CLOSE = 7, TCP_CLOSE_WAIT = 8;
/**
 * A scan ends after this many consecutive unused descriptors. A new one gets the lowest unused
 * number, but other threads may have closed lower ones since.
 */
const UNUSED_FDS_MAX = 1024;

/** The start of `struct tcp_info`, whose first byte is the connection's state. */
const info = new Uint8Array(new ArrayBuffer(8)), length = new Int32Array(new ArrayBuffer(4));

/** Returns the listeners and connections with this local port. */
export function socketsOnPort(libc: Libc, port: number): number[] {
  const address = new SocketAddress(libc), fds: number[] = [];
  forEachSocket(libc, (fd) => address.localOf(fd)?.port === port && fds.push(fd));
  return fds;
}

/** Calls `visit` for each connection that was accepted on a port, even if it has been reset. */
export function forEachClient(port: number, visit: (peer: Deno.NetAddr, fd: number) => void): void {
  const libc = boundLibc();
  if (libc === null) return;
  const address = new SocketAddress(libc);
  forEachSocket(libc, (fd) => {
    const peer = address.peerOnPort(fd, port);
    if (peer !== null) visit(peer, fd);
  });
}

/** Whether the peer has closed or reset a connection that `forEachClient()` has found. */
export function isClosedByPeer(fd: number): boolean {
  const state = stateOf(boundLibc()!, fd);
  return state === TCP_CLOSE_WAIT || state === TCP_CLOSE;
}

function forEachSocket(libc: Libc, visit: (fd: number) => void): void {
  for (let fd = 0, unused = 0; unused < UNUSED_FDS_MAX; fd++) {
    const state = stateOf(libc, fd);
    unused = state === 0 && errno() === EBADF ? unused + 1 : 0;
    if (state !== 0) visit(fd);
  }
}

/** Fills `info`. Returns 0 unless the descriptor is a TCP socket. */
function stateOf(libc: Libc, fd: number): number {
  length[0] = info.length;
  return libc.getsockopt(fd, IPPROTO_TCP, TCP_INFO, info, length) === 0 ? info[0] : 0;
}
