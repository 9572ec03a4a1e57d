// Access through the kernel to a TCP connection that the runtime reads by itself.
import { SocketAddress } from "./io/socket_address.ts";
import { boundLibc } from "./libc.ts";

const IPPROTO_TCP = 6, TCP_INFO = 11;
const SHUT_RDWR = 2;
/** The index of `tcpi_bytes_received` in `struct tcp_info`, in 64-bit words. */
const BYTES_RECEIVED = 16;
/** How far the search for a descriptor goes in each direction. A step takes about 0.2 µs. */
const DISTANCE_MAX = 32_768;

const info = new BigUint64Array(BYTES_RECEIVED + 1), infoLength = new Int32Array(1);
let lastFd = 0;

/**
 * Returns the descriptor of the connection from `peer` to one of `localPorts`. Returns −1 if there
 * is none, or the C library is not bound. The runtime does not reveal the descriptor, but it is
 * usually next to the one found last.
 */
export function findConnection(
  peer: Deno.NetAddr,
  localPorts: readonly (number | null)[],
  nearFd: number = lastFd,
  distanceMax: number = DISTANCE_MAX,
): number {
  const libc = boundLibc();
  if (libc === null) return -1;
  const address = new SocketAddress(libc);
  for (let step = 0; step < 2 * distanceMax; step++) {
    const fd = nearFd + (step % 2 === 0 ? -step / 2 : (step + 1) / 2);
    const found = fd < 0 ? null : address.peerOf(fd);
    if (found?.port !== peer.port || found.hostname !== peer.hostname) continue;
    if (localPorts.includes(address.localOf(fd)?.port ?? -1)) return lastFd = fd;
  }
  return -1;
}

/** Returns the bytes that a connection from `findConnection()` has received, or 0 if it is closed. */
export function receivedBytes(fd: number): number {
  info[BYTES_RECEIVED] = 0n;
  infoLength[0] = info.byteLength;
  boundLibc()!.getsockopt(fd, IPPROTO_TCP, TCP_INFO, info, infoLength);
  return Number(info[BYTES_RECEIVED]);
}

/** Ends the operations that keep a connection open after `close()`, if its descriptor is found. */
export function shutDownConnection({ remoteAddr, localAddr }: Deno.Conn<Deno.NetAddr>): void {
  const fd = findConnection(remoteAddr, [localAddr.port]);
  if (fd >= 0) boundLibc()!.shutdown(fd, SHUT_RDWR);
}
