// suite: long
// The deadlines of the proxy's connections that need real sockets: TLS and HTTP/2.
import assert from "node:assert/strict";
import { HTTP_STALL_MS_MAX } from "../../../src/limits.ts";
import {
  CLIENT_IDLE_MS_MAX,
  REQUEST_HEAD_MS_MAX,
} from "../../../src/proxy/resources/proxy_limits.ts";
import { socketsOnPort } from "../../../src/runtime/io/port_sockets.ts";
import { bindLibc, boundLibc } from "../../../src/runtime/libc.ts";
import { needs, needsAll, needsLinux } from "../../support/needs.ts";
import { until } from "../../support/polling.ts";
import { bytesOf, GET, ScriptedFront } from "../../support/proxy/scripted_front.ts";
import { makeCertificates } from "../../support/servers/certificates.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { freePort } from "../../support/servers/free_port.ts";

const PREFACE = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0";
const CASES = [
  ["in the handshake", null, "", REQUEST_HEAD_MS_MAX],
  ["in HTTP/2's preface", "h2", "PRI", CLIENT_IDLE_MS_MAX],
  ["on HTTP/2", "h2", PREFACE, CLIENT_IDLE_MS_MAX],
  ["on relayed HTTP/2", "http/1.1", PREFACE, CLIENT_IDLE_MS_MAX],
  ["during a long answer", "http/1.1", `${GET}\r\n`, HTTP_STALL_MS_MAX],
] as const;
const NEED = needsAll(needs("openssl"), needsLinux("the table of descriptors"));

for (const [title, protocol, sent, durationMs] of CASES) {
  Deno.test(`a TLS client that stops ${title} loses its descriptor`, NEED, async () => {
    bindLibc();
    using folder = new DataDirectory();
    await makeCertificates(folder.path);
    const [cert, key, ca] = ["cert", "key", "ca"]
      .map((name) => Deno.readTextFileSync(`${folder.path}/${name}.pem`));
    await using front = new ScriptedFront();
    const body = Array(100).fill(new Uint8Array(2 ** 20));
    front.behave = () => ({ status: 200, headers: [], body });
    const address = { hostname: "127.0.0.1", port: freePort() };
    front.server.listen(address.hostname, address.port, { cert, key, ca });
    using conn = protocol === null
      ? await Deno.connect(address)
      : await Deno.connectTls({ ...address, caCerts: [ca], alpnProtocols: [protocol] });
    if (sent !== "") await conn.write(bytesOf(sent));
    if (sent.includes("\n")) await conn.read(new Uint8Array(1));
    await until("the client is accepted", () => front.server.connectionCount === 1);
    const clientCount = () => socketsOnPort(boundLibc()!, address.port).length - 1;
    assert.equal(clientCount(), 1);
    await until("the descriptor is closed", async () => {
      await front.advance(durationMs);
      return clientCount() + front.server.connectionCount === 0;
    });
  });
}
