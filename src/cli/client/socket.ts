// The tools' TCP and TLS sockets, and writing requests to them.
import { setNoDelayOnPort } from "../../runtime/io/socket_options.ts";

export type ClientSocket = Deno.TcpConn | Deno.UnixConn | Deno.TlsConn;

export interface ByteSocket {
  /** Resolves to the number of bytes read; null or 0 at the end. */
  read(into: Uint8Array): Promise<number | null>;
  write(bytes: Uint8Array): Promise<number>;
}

export interface TlsOptions {
  readonly tlsCaCertFile?: string;
  readonly tlsCertFile?: string;
  readonly tlsKeyFile?: string;
  readonly tlsServerName?: string;
}

interface Address {
  readonly hostname: string;
  readonly port: number;
}

const encoder = new TextEncoder();

/** Encodes one or more commands as RESP. */
export function encodeRequest(...commands: readonly (readonly string[])[]): Uint8Array {
  let text = "";
  for (const words of commands) {
    text += `*${words.length}\r\n`;
    for (const word of words) text += `$${encoder.encode(word).length}\r\n${word}\r\n`;
  }
  return encoder.encode(text);
}

/** Writes every byte. The buffer must not change until the promise resolves. */
export async function writeAll(socket: ByteSocket, bytes: Uint8Array): Promise<void> {
  let written = await socket.write(bytes);
  while (written < bytes.length) written += await socket.write(bytes.subarray(written));
}

/** Connects, with Nagle's algorithm off. */
export async function openTcp(address: Address): Promise<Deno.TcpConn> {
  const socket = await Deno.connect(address);
  socket.setNoDelay(true);
  return socket;
}

/** Connects and completes the TLS handshake. */
export async function openSecure(
  address: Address,
  { tlsCaCertFile, tlsCertFile, tlsKeyFile, tlsServerName }: TlsOptions,
): Promise<Deno.TlsConn> {
  const read = (path: string) => Deno.readTextFileSync(path);
  const roots = tlsCaCertFile === undefined ? {} : { caCerts: [read(tlsCaCertFile)] };
  let socket: Deno.TlsConn;
  if (tlsCertFile !== undefined && tlsKeyFile !== undefined) {
    const own = { cert: read(tlsCertFile), key: read(tlsKeyFile) };
    socket = await Deno.connectTls({ ...address, ...roots, ...own });
    setNoDelayOnPort(socket.localAddr.port);
  } else {
    const plain = await openTcp(address);
    const hostname = tlsServerName ?? address.hostname;
    socket = await Deno.startTls(plain, { hostname, ...roots });
  }
  await socket.handshake().catch((error: Error) => {
    const [, advice] = TLS_ADVICE.find(([reason]) => error.message.includes(reason)) ?? [];
    throw advice === undefined ? error : new Error(advice, { cause: error });
  });
  return socket;
}

/** Advice for the runtime's handshake errors. */
const TLS_ADVICE: readonly (readonly [reason: string, advice: string])[] = [
  [
    "CaUsedAsEndEntity",
    "it uses a CA certificate as its server certificate: " +
    "create one with openssl's -addext basicConstraints=critical,CA:FALSE",
  ],
  [
    "UnknownIssuer",
    "its certificate is signed by an unknown CA: pass the CA certificate with --tls-ca-cert-file, " +
    "or for the source of an import with MAYFLY_SOURCE_TLS_CA_CERT_FILE",
  ],
  ["InvalidContentType", "this port does not use TLS"],
];
