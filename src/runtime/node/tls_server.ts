// The server's side of TLS: `Deno.listenTls()`, and the handshakes of `Deno.serve()`.
import net from "node:net";
import process from "node:process";
import type { Server, TLSSocket } from "node:tls";
import { TLS_HANDSHAKE_MS_MAX } from "../../limits.ts";
import { splitWrites } from "../tls_writes.ts";
import { tcpConn } from "./conn.ts";
import { watchDescriptors } from "./descriptor_watch.ts";
import { ERROR_CLASSES } from "./errors.ts";
import { NodeListener } from "./listener.ts";
import { bindTcp } from "./server_binding.ts";
import { TlsConn } from "./tls_conn.ts";

export function listenTls(
  options: Deno.ListenTlsOptions & Deno.TlsCertifiedKeyPem,
): NodeListener<TlsConn, Deno.NetAddr> {
  const acceptor = new TlsAcceptor(options.cert, options.key, options.alpnProtocols);
  const server = net.createServer({ allowHalfOpen: true, noDelay: true });
  const listener = new NodeListener<TlsConn, Deno.NetAddr>(server, bindTcp(server, options));
  server.on("connection", (socket) => {
    // A client that has already reset its connection has no address.
    if (socket.remoteAddress === undefined) socket.destroy();
    else listener.offer(new TlsConn(tcpConn(socket), acceptor.accept(socket)));
  });
  watchDescriptors(server);
  return listener;
}

/** Runs the handshakes of connections that another server has accepted. */
export class TlsAcceptor {
  readonly #server: Server;
  /** The running handshakes, by address, because Node does not say which TCP socket it has secured. */
  readonly #pending = new Map<string, (socket: TLSSocket) => void>();

  /** Throws if the certificate or the key is unusable. */
  constructor(cert: string, key: string, protocols?: string[]) {
    checkKeyPair(cert, key);
    const options = { cert, key, ALPNProtocols: protocols, handshakeTimeout: TLS_HANDSHAKE_MS_MAX };
    this.#server = process.getBuiltinModule("node:tls").createServer(options, (socket) => {
      // Node leaves a socket open after an invalid record.
      socket.on("error", () => socket.destroy()).disableRenegotiation();
      const resolve = this.#pending.get(addressesOf(socket));
      if (resolve === undefined) socket.destroy();
      else resolve(socket);
    });
    this.#server.on("tlsClientError", (_, socket) => socket.destroy());
  }

  /** Rejects if the handshake fails, which closes `tcp`. */
  async accept(tcp: net.Socket): Promise<TLSSocket> {
    const addresses = addressesOf(tcp);
    const { promise, resolve, reject } = Promise.withResolvers<TLSSocket>();
    const fail = (): void => reject(new ERROR_CLASSES.InvalidData("the TLS handshake has failed"));
    this.#pending.set(addresses, (socket) => {
      socket.allowHalfOpen = true;
      splitWrites(socket);
      resolve(socket);
    });
    // The TLS socket inherits this, and so closes if the client leaves during the handshake.
    tcp.allowHalfOpen = false;
    this.#server.emit("connection", tcp.once("close", fail));
    try {
      return await promise;
    } finally {
      this.#pending.delete(addresses);
    }
  }
}

function addressesOf({ remoteAddress, remotePort, localAddress }: net.Socket): string {
  return `${remoteAddress} ${remotePort} ${localAddress}`;
}

/** OpenSSL would accept a key of another algorithm, and then fail every handshake. */
function checkKeyPair(cert: string, key: string): void {
  const { createPrivateKey, X509Certificate } = process.getBuiltinModule("node:crypto");
  const parsed = <Value>(what: string, parse: () => Value): Value => {
    try {
      return parse();
    } catch (cause) {
      throw new ERROR_CLASSES.InvalidData(`the ${what} is missing, invalid or encrypted`, {
        cause,
      });
    }
  };
  const certificate = parsed("certificate", () => new X509Certificate(cert));
  const privateKey = parsed("private key", () => createPrivateKey({ key, passphrase: "" }));
  if (!certificate.checkPrivateKey(privateKey)) {
    throw new ERROR_CLASSES.InvalidData("the certificate does not match the private key");
  }
}
