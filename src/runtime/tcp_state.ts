// The kernel's side of a TCP connection, through the C library.
import { boundLibc } from "./libc.ts";

const IPPROTO_TCP = 6;
const TCP_LINGER2 = 8;
const TCP_INFO = 11;
const ESTABLISHED = 1;
const CLOSED = 7;
/** The offsets of `tcpi_state`, `tcpi_snd_mss`, `tcpi_unacked` and `tcpi_last_data_sent`. */
const STATE_AT = 0;
const SEGMENT_SIZE_AT = 16;
const UNACKNOWLEDGED_AT = 24;
const LAST_SENT_AT = 44;

/** A `struct sockaddr` of the family AF_UNSPEC. */
const NO_ADDRESS = new Uint8Array(new ArrayBuffer(16));
const NEVER = Int32Array.of(-1);
const info = new Uint8Array(new ArrayBuffer(LAST_SENT_AT + 4));
const words = new Uint32Array(info.buffer);
const infoLength = new Int32Array(new ArrayBuffer(4));

/**
 * Makes `close()` free the local port as soon as the peer has acknowledged the FIN, without a minute
 * in TIME_WAIT. The peer reads a normal end of input. With SO_LINGER it would read a reset, which many
 * servers log as an error. The sending side must not be shut down before the close.
 */
export function skipTimeWait(fd: number): void {
  boundLibc()?.setsockopt(fd, IPPROTO_TCP, TCP_LINGER2, NEVER, 4);
}

/** Resets a connection now. Its descriptor stays open. */
export function resetConnection(fd: number): void {
  boundLibc()?.connect(fd, NO_ADDRESS, NO_ADDRESS.length);
}

/** Returns how long ago the kernel could last send data, or Infinity if that is unknown. */
export function sendPauseMs(fd: number): number {
  // gVisor leaves this time at 0, and also the segment size, which is never 0 on Linux.
  return readInfo(fd) && words[SEGMENT_SIZE_AT / 4] > 0 ? words[LAST_SENT_AT / 4] : Infinity;
}

/** Whether the peer is known to have closed, even if no read has reported that yet. */
export function hasPeerClosed(fd: number): boolean {
  return readInfo(fd) && info[STATE_AT] !== ESTABLISHED;
}

/** Whether a peer that has closed is known to have reset the connection, or missed bytes of ours. */
export function hasPeerMissedBytes(fd: number): boolean {
  return readInfo(fd) && (info[STATE_AT] === CLOSED || words[UNACKNOWLEDGED_AT / 4] > 0);
}

function readInfo(fd: number): boolean {
  infoLength[0] = info.length;
  return boundLibc()?.getsockopt(fd, IPPROTO_TCP, TCP_INFO, info, infoLength) === 0;
}
