// `Deno.listenDatagram()` for UDP. A datagram that arrives while nobody receives is dropped.
import type { Socket } from "node:dgram";
import type { AddressInfo } from "node:net";
import process from "node:process";
import { closedError, denoError } from "./errors.ts";

/** Deno's types of Node lack this method. */
type BindingSocket = Socket & { bindSync(options: object): AddressInfo };

export function listenDatagram(
  options: Deno.UdpListenOptions | Deno.UnixListenDatagramOptions,
): Pick<Deno.DatagramConn, "addr" | "receive" | "send" | "close"> {
  const { hostname = "0.0.0.0", port } = options as Deno.UdpListenOptions;
  const type = hostname.includes(":") ? "udp6" : "udp4";
  const socket = process.getBuiltinModule("node:dgram").createSocket(type) as BindingSocket;
  let pending: PromiseWithResolvers<[Uint8Array, Deno.Addr]> | undefined;
  socket.on("message", (bytes, sender) => {
    // libuv reads up to 32 datagrams in a row, so a receiver that sends the next one at once would
    // keep it from polling the other sockets.
    if (pending !== undefined) setImmediate(pending.resolve, [bytes, udpAddress(sender)]);
  });
  socket.on("error", (error) => pending?.reject(denoError(error)));
  socket.on("close", () => pending?.reject(closedError()));
  try {
    return {
      addr: udpAddress(socket.bindSync({ address: hostname, port })),
      async receive(): Promise<[Uint8Array<ArrayBuffer>, Deno.Addr]> {
        pending = Promise.withResolvers();
        return await pending.promise as [Uint8Array<ArrayBuffer>, Deno.Addr];
      },
      send: (bytes, address) =>
        new Promise((resolve, reject) => {
          const { hostname, port } = address as Deno.NetAddr;
          socket.send(
            bytes,
            port,
            hostname,
            (error, count) => error ? reject(denoError(error)) : resolve(count),
          );
        }),
      close: () => void socket.close(),
    };
  } catch (error) {
    socket.close();
    throw denoError(error);
  }
}

function udpAddress({ address, port }: AddressInfo): Deno.NetAddr {
  return { transport: "udp", hostname: address, port };
}
