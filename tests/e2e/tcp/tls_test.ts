// TLS over TCP and HTTP: certificate renewal while clients connect, and client certificates.
import assert from "node:assert/strict";
import { connect as connectTls } from "node:tls";
import { renewCertificate } from "../../support/servers/certificates.ts";
import { needs } from "../../support/needs.ts";
import { freePort, runMayfly, runPing, startServer } from "../../support/servers/server.ts";
import { exchange, ping, withCertificates } from "./tls_setup.ts";

const RENEWAL_MS_MAX = 20_000;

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
