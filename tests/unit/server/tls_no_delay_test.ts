// Every kind of TLS connection has Nagle's algorithm off, at both ends.
import assert from "node:assert/strict";
import { openSecure } from "../../../src/cli/client/socket.ts";
import { SocketAddress } from "../../../src/runtime/io/socket_address.ts";
import { bindLibc, boundLibc } from "../../../src/runtime/libc.ts";
import { HttpServer } from "../../../src/server/http/http_server.ts";
import { listenTls } from "../../../src/server/tls/tls_listener.ts";
import { needs, needsAll, needsLinux } from "../../support/needs.ts";
import { makeCertificates } from "../../support/servers/certificates.ts";
import { freePort } from "../../support/servers/free_port.ts";

const IPPROTO_TCP = 6, TCP_NODELAY = 1, hostname = "127.0.0.1";
const NEEDS = needsAll(needsLinux("glibc"), needs("openssl"));

/** Asserts that both ends of a connection within this process have TCP_NODELAY. */
function assertNoDelay({ localAddr, remoteAddr }: Deno.TlsConn): void {
  const libc = boundLibc()!, address = new SocketAddress(libc), value = new Int32Array(1);
  const fds = Array.from(Deno.readDirSync("/proc/self/fd"), ({ name }) => Number(name));
  for (const [end, peer] of Object.entries({ server: localAddr, client: remoteAddr })) {
    const fd = fds.find((each) => address.peerOf(each)?.port === peer.port)!;
    assert.equal(libc.getsockopt(fd, IPPROTO_TCP, TCP_NODELAY, value, Int32Array.of(4)), 0);
    assert.equal(value[0], 1, end);
  }
}

Deno.test("TLS connections have TCP_NODELAY", NEEDS, async (t) => {
  assert.equal(bindLibc(), null);
  const folder = await Deno.makeTempDir({ prefix: "mayfly-tls-" });
  await makeCertificates(folder);
  const paths = ["ca", "cert", "key"].map((name) => `${folder}/${name}.pem`);
  const [tlsCaCertFile, tlsCertFile, tlsKeyFile] = paths;
  const [ca, cert, key] = paths.map((path) => Deno.readTextFileSync(path));

  for (const authClients of ["no", "yes"] as const) {
    await t.step(`RESP with --tls-auth-clients ${authClients}`, async () => {
      const port = freePort(), own = authClients === "yes" ? { tlsCertFile, tlsKeyFile } : {};
      const listener = await listenTls(hostname, port, { ca, cert, key }, authClients, () => 0);
      const opening = openSecure({ hostname, port }, { tlsCaCertFile, ...own });
      using served = await listener.accept();
      await served.write(Uint8Array.of(1));
      using client = await opening;
      listener.close();
      assertNoDelay(client);
    });
  }

  await t.step("HTTPS", async () => {
    const server = new HttpServer({ load: () => assert.fail(), log() {} }), port = freePort();
    server.listen(hostname, port, { ca, cert, key });
    try {
      using client = await openSecure({ hostname, port }, { tlsCaCertFile });
      assertNoDelay(client);
    } finally {
      await server.stop();
    }
  });
  await Deno.remove(folder, { recursive: true });
});
