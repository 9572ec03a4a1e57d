// Turns the descriptor of an accepted TCP connection into a connection of Deno's.
//
// Deno takes a descriptor only from a process that has all permissions, which the server avoids. So
// it opens a connection of its own, and briefly replaces that socket with the descriptor's.
import { runtimeCore } from "./core.ts";
import { SocketAddress } from "./io/socket_address.ts";
import { boundLibc, F_DUPFD_CLOEXEC, O_CLOEXEC } from "./libc.ts";
import { findConnection } from "./received_bytes.ts";
import { awaitInRuntime } from "./runtime_work.ts";
import { tcpBinding } from "./tcp_binding.ts";

const LOOPBACK = "127.0.0.1";
/** The search for the new connection's descriptor covers the usual limit on open files. */
const DISTANCE_MAX = 2 ** 20;

export const convertsDescriptors: boolean = runtimeCore !== null &&
  typeof tcpBinding?.TCP.prototype.takeStream === "function";

/** Takes over `fd`, and closes it on failure. The result serves only `serveConnection()`. */
export async function connectionOf(
  fd: number,
  remoteAddr: Deno.Addr,
): Promise<Deno.Conn<Deno.NetAddr>> {
  const libc = boundLibc()!;
  const { internalRidSymbol } = runtimeCore!;
  const handle = new tcpBinding!.TCP(tcpBinding!.socketType.SOCKET);
  try {
    const listener = Deno.listen({ hostname: LOOPBACK, port: 0 });
    using _listener = listener;
    const { port } = listener.addr;
    using own = await awaitInRuntime(Deno.connect({ hostname: LOOPBACK, port }));
    const ownFd = findConnection(own.remoteAddr, [own.localAddr.port], fd, DISTANCE_MAX);
    const resource = (own as unknown as Record<symbol, number>)[internalRidSymbol];
    // The handle duplicates the descriptor, and registers it with the runtime's poller.
    if (withSocket(ownFd, fd, () => handle.openFromRid(resource)) !== 0) {
      throw new Error("the runtime has refused its descriptor");
    }
    const localAddr = new SocketAddress(libc).localOf(fd);
    const conn = { localAddr, remoteAddr, [internalRidSymbol]: handle.takeStream!() };
    return conn as unknown as Deno.Conn<Deno.NetAddr>;
  } finally {
    handle.close();
    libc.close(fd);
  }
}

/**
 * Calls `use` while `ownFd` refers to the socket of `fd`. Returns its result, or −1 on failure. The
 * own socket must return, because closing a connection shuts its socket down.
 */
function withSocket(ownFd: number, fd: number, use: () => number): number {
  const libc = boundLibc()!;
  const savedFd = libc.fcntl(ownFd, F_DUPFD_CLOEXEC, 0);
  if (savedFd < 0) return -1;
  try {
    return libc.dup3(fd, ownFd, O_CLOEXEC) < 0 ? -1 : use();
  } finally {
    libc.dup3(savedFd, ownFd, O_CLOEXEC);
    libc.close(savedFd);
  }
}
