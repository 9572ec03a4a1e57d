// Opens a TLS listener on a port that all workers share. Deno's listener is faster but cannot
// request client certificates, so Node's is used for mutual TLS.
import { createPublicKey, X509Certificate } from "node:crypto";
import { createServer, type TLSSocket } from "node:tls";
import type { Config } from "../../config/config.ts";
import { TLS_HANDSHAKE_MS_MAX } from "../../limits.ts";
import { setNoDelayOnPort } from "../../runtime/io/socket_options.ts";
import { SECONDS_MAX } from "../../runtime/keepalive.ts";
import { platform } from "../../runtime/platform.ts";
import { closeQuietly } from "../../runtime/quiet_close.ts";
import { shutDownConnection } from "../../runtime/received_bytes.ts";
import { splitWritesIfNeeded } from "../../runtime/tls_writes.ts";
import type { Acceptor } from "./renewed_listener.ts";
import { SocketConn } from "./socket_conn.ts";
import type { TlsPem } from "./tls_files.ts";

/**
 * Opens a TLS listener. Throws or rejects if the certificate and key do not match, or the port is
 * in use. `keepaliveS` returns the TCP keepalive time (0 disables it), which only Node's listener
 * supports.
 */
export function listenTls(
  hostname: string,
  port: number,
  texts: TlsPem,
  authClients: Config["tlsAuthClients"],
  keepaliveS: () => number,
): Promise<Acceptor> {
  const { cert, key } = texts;
  if (authClients !== "no") {
    return listenMutualTls(hostname, port, texts, authClients === "yes", keepaliveS);
  }
  const listener = Deno.listenTls({ hostname, port, cert, key, reusePort: platform.hasReusePort });
  setNoDelayOnPort(listener.addr.port);
  return Promise.resolve({
    accept: () => listener.accept().then(withHandshakeLimit),
    close: () => listener.close(),
  });
}

function withHandshakeLimit(conn: Deno.TlsConn): Deno.TlsConn {
  // This fails the owner's read or write, and the owner then closes the connection.
  const timer = setTimeout(() => shutDownConnection(conn), TLS_HANDSHAKE_MS_MAX);
  const stopTimer = (): void => clearTimeout(timer);
  conn.handshake().then(stopTimer, stopTimer);
  return conn;
}

/**
 * Throws if the certificates or the key are unusable. Node's listener would accept them, and then
 * fail every handshake.
 */
function checkCertificates(cert: string, key: string, ca: string): void {
  const certified = parsed(
    "--tls-cert-file",
    () => new X509Certificate(firstBlock(cert, "CERTIFICATE")).publicKey,
  );
  const owned = parsed("--tls-key-file", () => createPublicKey(firstBlock(key, "PRIVATE KEY")));
  parsed("--tls-ca-cert-file", () => firstBlock(ca, "CERTIFICATE"));
  const format = { type: "spki", format: "pem" } as const;
  if (certified.export(format) !== owned.export(format)) {
    throw new Error("the certificate in --tls-cert-file does not match the key in --tls-key-file");
  }
}

/**
 * Returns the first PEM block with this label. A file may hold other blocks too, such as EC
 * parameters before a key, or the key before its certificate.
 */
function firstBlock(pem: string, label: string): string {
  const block = new RegExp(`-----BEGIN ([A-Z ]*${label})-----[^]*?-----END \\1-----`).exec(pem);
  if (block === null) throw new Error(`it has no ${label} block`);
  return `${block[0]}\n`;
}

function parsed<T>(flag: string, parse: () => T): T {
  try {
    return parse();
  } catch (cause) {
    throw new Error(`cannot parse ${flag}: ${(cause as Error).message}`, { cause });
  }
}

function listenMutualTls(
  host: string,
  port: number,
  { cert, key, ca }: TlsPem,
  rejectUnauthorized: boolean,
  keepaliveS: () => number,
): Promise<Acceptor> {
  checkCertificates(cert, key, ca!);
  const accepted: Deno.Conn[] = [], waiting: PromiseWithResolvers<Deno.Conn>[] = [];
  /** Takes the clients once `accept()` is no longer called. */
  let successor: ((conn: Deno.Conn) => void) | null = null;
  const redirect = (take: (conn: Deno.Conn) => void): void => {
    successor ??= take;
    accepted.splice(0).forEach(successor);
  };
  const handshakeTimeout = TLS_HANDSHAKE_MS_MAX;
  const server = createServer(
    { cert, key, ca: ca!, requestCert: true, rejectUnauthorized, handshakeTimeout },
    (socket: TLSSocket) => {
      splitWritesIfNeeded(socket);
      const conn = new SocketConn(socket), first = waiting.shift(), seconds = keepaliveS();
      if (seconds > 0) socket.setKeepAlive(true, Math.min(seconds, SECONDS_MAX) * 1000);
      if (first !== undefined) first.resolve(conn);
      else if (successor !== null) successor(conn);
      else accepted.push(conn);
    },
  );
  // Node leaves the socket open if its handshake times out.
  server.on("tlsClientError", (_, socket) => socket.destroy());
  const acceptor: Acceptor = {
    accept: () => {
      const conn = accepted.shift();
      if (conn !== undefined) return Promise.resolve(conn);
      const next = Promise.withResolvers<Deno.Conn>();
      waiting.push(next);
      return next.promise;
    },
    redirect,
    close: () => {
      redirect(closeQuietly);
      server.close();
      for (const each of waiting.splice(0)) each.reject(new Error("the listener is closed"));
    },
  };
  return new Promise((resolve, reject) => {
    server.on("error", (error) => {
      reject(error);
      // Once the server is listening, an error means that an accept failed.
      waiting.shift()?.reject(error);
    });
    // Node's type definitions lack `reusePort`.
    const options = { host, port, reusePort: platform.hasReusePort } as {
      host: string;
      port: number;
    };
    server.listen(options, () => resolve(acceptor));
  });
}
