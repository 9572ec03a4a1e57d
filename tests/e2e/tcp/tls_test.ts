// TLS over TCP and HTTP: certificate renewal while clients connect, and client certificates.
import assert from "node:assert/strict";
import { connect as connectTls } from "node:tls";
import { makeCertificates, renewCertificate } from "../../support/servers/certificates.ts";
import { needs } from "../../support/needs.ts";
import { freePort, runMayfly, runPing, startServer } from "../../support/servers/server.ts";

const RENEWAL_MS_MAX = 20_000;

/** Recent versions of openssl no longer issue these by default. */
const VERSION_1_CERTIFICATE = `-----BEGIN CERTIFICATE-----
MIIBFjCBvQIUZbBNFvH4+4OfV6dvZ80Zq6Cpo6gwCgYIKoZIzj0EAwIwDjEMMAoG
A1UEAwwDb2xkMB4XDTI2MTIyNTIyMDczM1oXDTI3MDEyNDIyMDczM1owDjEMMAoG
A1UEAwwDb2xkMFkwEwYHKoZIzj0CAQYIKoZIzj0DAQcDQgAEe+eQBtggxixsfZ3I
jImuyDeBjhN1AkRRkN6mEwTE3AvjCDU0x0XBALBrvzpkIqwVRZuJz++ajNM3IgQ4
+utgnjAKBggqhkjOPQQDAgNIADBFAiAZsep6H4sdZ/oE6ECGHDhGaHEvjEQg9s5K
enjHTeks6wIhAMEQ8keESkn1+G9ptqQd5EZNXR4VTgYQS5Amhz3eFPP2
-----END CERTIFICATE-----
`;

Deno.test({
  name: "a certificate is renewed while clients connect by TLS, and none of them is refused",
  ...needs("openssl"),
  async fn() {
    await withCertificates(async (folder, flags) => {
      const port = freePort(), httpsPort = freePort();
      await using server = await startServer({
        workers: 2,
        flags: [...flags, "--tls-port", `${port}`, "--https-port", `${httpsPort}`],
      });
      const ca = await Deno.readTextFile(`${folder}/ca.pem`);
      const first = await serialOf(port, ca), before = await serialOf(httpsPort, ca);
      assert.equal(first, before);
      await renewCertificate(folder);
      const deadlineMs = performance.now() + RENEWAL_MS_MAX;
      // Both workers, and both ports.
      for (let renewed = 0; renewed < 20;) {
        assert.ok(performance.now() < deadlineMs, "the old certificate is still served");
        assert.equal(await ping(port, ca), "+PONG\r\n");
        const isNew = await serialOf(port, ca) !== first && await serialOf(httpsPort, ca) !== first;
        renewed = isNew ? renewed + 1 : 0;
      }
      using client = Deno.createHttpClient({ caCerts: [ca] });
      const answer = await fetch(`https://localhost:${httpsPort}/get?key=a`, { client });
      assert.equal((await answer.json()).message, "Key not found.");
      const { code, stdout } = await runPing([
        "--tls",
        "--tls-ca-cert-file",
        `${folder}/ca.pem`,
        "--port",
        `${port}`,
      ]);
      assert.deepEqual([code, stdout], [0, "PONG\n"]);

      const env = { MAYFLY_SOURCE_TLS_CA_CERT_FILE: `${folder}/ca.pem` };
      const source = `rediss://localhost:${port}`,
        words = ["import", source, "--port", `${server.port}`];
      assert.match((await runMayfly(words, { env })).stdout, /0 keys stored/);
      assert.match((await runMayfly(words)).stderr, /unknown CA/);
    });
  },
});

Deno.test({
  name: "with --tls-auth-clients a client needs a certificate, and large values pass both ways",
  ...needs("openssl"),
  async fn() {
    await withCertificates(async (folder, flags) => {
      const port = freePort();
      const asks = ["--tls-ca-cert-file", `${folder}/ca.pem`, "--tls-auth-clients", "yes"];
      await using _server = await startServer({
        flags: [...flags, ...asks, "--tls-port", `${port}`],
      });
      const ca = await Deno.readTextFile(`${folder}/ca.pem`);
      await assert.rejects(ping(port, ca));
      const own = {
        cert: await Deno.readTextFile(`${folder}/cert.pem`),
        key: await Deno.readTextFile(`${folder}/key.pem`),
      };
      const value = "v".repeat(3_000_000), bulk = `$${value.length}\r\n${value}\r\n`;
      const request = `*3\r\n$3\r\nSET\r\n$1\r\na\r\n${bulk}GET a\r\n`;
      const expected = `+OK\r\n${bulk}`;
      assert.ok(await exchange(port, ca, request, expected.length, own) === expected);
    });
  },
});

Deno.test({
  name: "ping --tls says what to do about a server's certificate, and about a port without TLS",
  ...needs("openssl"),
  async fn() {
    await withCertificates(async (folder, flags) => {
      const port = freePort(), authoritysPort = freePort();
      await using server = await startServer({
        workers: 1,
        flags: [...flags, "--tls-port", `${port}`],
      });
      const authoritys = [
        "--tls-cert-file",
        `${folder}/ca.pem`,
        "--tls-key-file",
        `${folder}/ca.key`,
      ];
      await using _other = await startServer({
        workers: 1,
        flags: [...authoritys, "--tls-port", `${authoritysPort}`],
      });
      const cases: [number, RegExp][] = [
        [port, /unknown CA: .*--tls-ca-cert-file/],
        [authoritysPort, /basicConstraints=critical,CA:FALSE/],
        [server.port, /does not use TLS/],
      ];
      for (const [asked, text] of cases) {
        const { code, stderr } = await runPing([
          "--tls",
          "--port",
          `${asked}`,
        ]);
        assert.equal(code, 1);
        assert.match(stderr, text);
      }
    });
  },
});

Deno.test({
  name: "PEM files may have a byte-order mark, and an X.509 version 1 certificate is named",
  ...needs("openssl"),
  async fn() {
    await withCertificates(async (folder, flags) => {
      for (const path of [`${folder}/cert.pem`, `${folder}/key.pem`]) {
        await Deno.writeTextFile(path, `\ufeff${await Deno.readTextFile(path)}`);
      }
      const port = freePort(), tls = [...flags, "--tls-port", `${port}`];
      {
        await using _server = await startServer({ workers: 1, flags: tls });
        assert.equal(await ping(port, await Deno.readTextFile(`${folder}/ca.pem`)), "+PONG\r\n");
      }
      await Deno.writeTextFile(`${folder}/cert.pem`, VERSION_1_CERTIFICATE);
      const ports = ["--port", "off", "--http-port", "off"];
      const { code, stderr } = await runMayfly(["serve", "--persistence", "off", ...ports, ...tls]);
      assert.equal(code, 1);
      assert.match(stderr, /X\.509 version 1 .* reissue it as version 3/);
    });
  },
});

Deno.test("client tools refuse TLS options that would have no effect", async () => {
  const cases: [string[], RegExp][] = [
    [["--tls-ca-cert-file", "a"], /require --tls/],
    [["--tls", "--tls-cert-file", "a"], /must be used together/],
    [["--tls", "--tls-key-file", "a"], /must be used together/],
    [["--tls", "--tls-cert-file", "a", "--tls-key-file", "b", "--tls-server-name", "c"], /--host/],
  ];
  using listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  for (const [flags, text] of cases) {
    const port = `${(listener.addr as Deno.NetAddr).port}`;
    const { code, stderr } = await runMayfly(["ping", "--port", port, ...flags]);
    assert.equal(code, 1);
    assert.match(stderr, text);
  }
});

Deno.test("TLS ports are refused if a required option is missing", async () => {
  const start = (...flags: string[]) => runMayfly(["serve", "--persistence", "off", ...flags]);
  const files = ["--tls-cert-file", "/nowhere/a.pem", "--tls-key-file", "/nowhere/b.pem"];
  const cases: [string[], number, RegExp][] = [
    [["--tls-port", "0"], 2, /--tls-port needs --tls-cert-file and --tls-key-file/],
    [["--tls-port", "0", ...files, "--tls-auth-clients", "yes"], 2, /needs --tls-ca-cert-file/],
    [["--port", "off", "--http-port", "off"], 2, /no client could connect/],
    [["--port", "0", "--http-port", "0", "--tls-port", "0", ...files], 1, /cannot read --tls-cert/],
  ];
  for (const [flags, expected, text] of cases) {
    const { code, stderr } = await start(...flags);
    assert.equal(code, expected, stderr);
    assert.match(stderr, text);
  }
});

async function withCertificates(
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

const ping = (port: number, ca: string) => exchange(port, ca, "PING\r\n", 7);

/** Sends a request, and gives the first characters of what comes back. */
async function exchange(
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

/** The serial number of the certificate that is served. */
function serialOf(port: number, ca: string): Promise<string> {
  return new Promise((resolve, reject) => {
    const socket = connectTls({ host: "localhost", port, ca, servername: "localhost" }, () => {
      resolve(socket.getPeerCertificate().serialNumber);
      socket.destroy();
    });
    socket.on("error", reject);
  });
}
