// `Deno.connect()`, over TCP or a Unix socket.
import net from "node:net";
import { raceAddresses } from "./address_race.ts";
import { NodeConn, tcpConn } from "./conn.ts";
import { denoError } from "./errors.ts";
import { lookUpAddresses } from "./shared_lookups.ts";

export async function connect(
  options: Deno.ConnectOptions | Deno.UnixConnectOptions,
): Promise<NodeConn> {
  if (options.transport === "unix") {
    const address: Deno.UnixAddr = { transport: "unix", path: options.path };
    return new NodeConn(await connectToOne({ path: options.path }), address, address);
  }
  const { hostname: host = "127.0.0.1", port, signal } = options;
  return tcpConn(await connectSocket({ host, port }, signal));
}

/** Resolves to a paused socket. `signal` has no effect once it is connected. */
export async function connectSocket(
  { host, port }: { host: string; port: number },
  signal?: AbortSignal,
): Promise<net.Socket> {
  if (net.isIP(host) !== 0) return connectToOne({ host, port }, signal);
  // Node itself would abandon an address before a lost SYN is sent again.
  return raceAddresses(
    await lookUpAddresses(host, signal),
    signal,
    (address, ending) => connectToOne({ host: address, port }, ending),
    (socket) => socket.destroy(),
  );
}

function connectToOne(
  target: net.SocketConnectOpts,
  signal?: AbortSignal,
): Promise<net.Socket> {
  return new Promise((resolve, reject) => {
    signal?.throwIfAborted();
    const socket = new net.Socket({ allowHalfOpen: true }).pause();
    const abort = (): void => {
      reject(signal!.reason);
      socket.destroy();
    };
    signal?.addEventListener("abort", abort);
    socket.once("error", (error) => {
      signal?.removeEventListener("abort", abort);
      reject(denoError(error));
    });
    socket.connect(target, () => {
      signal?.removeEventListener("abort", abort);
      resolve(socket);
    });
  });
}
