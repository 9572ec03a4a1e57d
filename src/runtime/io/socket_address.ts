// A buffer for a `struct sockaddr`, and its conversion to the form that Deno uses.
import type { Libc } from "../libc.ts";

const AF_INET = 2, AF_INET6 = 10;
/** The sizes of `struct sockaddr_in6`, and of the longest IPv6 address as text. */
const ADDRESS_BYTES = 28, TEXT_BYTES = 46;

export class SocketAddress {
  readonly bytes = new Uint8Array(new ArrayBuffer(ADDRESS_BYTES));
  readonly #length = new Int32Array(new ArrayBuffer(4));
  readonly #text = new Uint8Array(new ArrayBuffer(TEXT_BYTES));

  constructor(readonly libc: Libc) {}

  /** Returns the length argument for a system call that fills `bytes`. */
  resetLength(): Int32Array<ArrayBuffer> {
    this.#length[0] = ADDRESS_BYTES;
    return this.#length;
  }

  /** Returns the address to which a descriptor is bound, or null if it is not an IP socket. */
  localOf(fd: number): Deno.NetAddr | null {
    return this.libc.getsockname(fd, this.bytes, this.resetLength()) === 0 ? this.parse() : null;
  }

  /** Returns the address of a descriptor's peer, or null if it is not a connected IP socket. */
  peerOf(fd: number): Deno.NetAddr | null {
    return this.libc.getpeername(fd, this.bytes, this.resetLength()) === 0 ? this.parse() : null;
  }

  /** Returns the address in `bytes`, or null if it is not an IP address. */
  parse(): Deno.NetAddr | null {
    const { bytes } = this, text = this.#text, family = bytes[0], port = bytes[2] << 8 | bytes[3];
    if (family === AF_INET) {
      return {
        transport: "tcp",
        hostname: `${bytes[4]}.${bytes[5]}.${bytes[6]}.${bytes[7]}`,
        port,
      };
    }
    if (family !== AF_INET6) return null;
    this.libc.inet_ntop(AF_INET6, bytes.subarray(8), text, TEXT_BYTES);
    const hostname = String.fromCharCode(...text.subarray(0, text.indexOf(0)));
    return { transport: "tcp", hostname, port };
  }
}
