// Shared set-up of the tests of TLS.
import { makeCertificates } from "../../support/servers/certificates.ts";

export async function withCertificates(
  use: (folder: string, flags: string[]) => Promise<void>,
): Promise<void> {
  const folder = await Deno.makeTempDir({ prefix: "mayfly-tls-" });
  try {
    await makeCertificates(folder);
    await use(folder, [
      "--tls-cert-file",
      `${folder}/cert.pem`,
      "--tls-key-file",
      `${folder}/key.pem`,
    ]);
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
}

export const ping = (port: number, ca: string) => exchange(port, ca, "PING\r\n", 7);

/** Sends a request, and gives the first characters of what comes back. */
export async function exchange(
  port: number,
  ca: string,
  request: string,
  length: number,
  own: { cert?: string; key?: string } = {},
): Promise<string> {
  const address = { hostname: "localhost", port, caCerts: [ca] };
  using conn = await Deno.connectTls({ ...address, ...own } as Deno.ConnectTlsOptions);
  const bytes = new TextEncoder().encode(request), buffer = new Uint8Array(65_536);
  const sent = (async () => {
    for (let at = 0; at < bytes.length;) at += await conn.write(bytes.subarray(at));
  })();
  // A refused client gets its error from the read.
  sent.catch(() => {});
  const parts: string[] = [], decoder = new TextDecoder();
  for (let count = 0; count < length;) {
    const read = await conn.read(buffer);
    if (read === null) throw new Error("the server closed the connection");
    count += read;
    parts.push(decoder.decode(buffer.subarray(0, read)));
  }
  await sent;
  return parts.join("");
}
