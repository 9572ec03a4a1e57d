// suite: long, alone
// On Node.js, idle TLS connections keep little of the long replies that they have carried.
import assert from "node:assert/strict";
import { once } from "node:events";
import { connect as connectHttp2 } from "node:http2";
import { connect as connectTls } from "node:tls";
import { needs, needsAll, needsLinux, needsNodeRuntime } from "../../support/needs.ts";
import { until } from "../../support/polling.ts";
import { ask } from "../../support/servers/node_group.ts";
import { statusMib } from "../../support/servers/process_memory.ts";
import { freePort, startServer } from "../../support/servers/server.ts";
import { withCertificates } from "./tls_setup.ts";

const CLIENT_COUNT = 400;
const VALUE = `${Array.from({ length: 50_000 }, (_, i) => i)}`;
/** Whole writes would keep the value's 280 KiB for each client, in addition. */
const KEPT_KIB_MAX = 220;
const UPGRADE = "GET /ws HTTP/1.1\r\nHost: localhost\r\nUpgrade: websocket\r\n" +
  `Connection: Upgrade\r\nSec-WebSocket-Version: 13\r\nSec-WebSocket-Key: ${
    "A".repeat(22)
  }==\r\n\r\n`;
const COMMAND = '{"command":["GET","key"]}';
const FRAME = `\x81${String.fromCharCode(0x80 + COMMAND.length)}\0\0\0\0${COMMAND}`;

/** Opens a connection, fetches the value, and returns the function that closes the connection. */
type Fetch = (port: number, ca: string) => Promise<() => void>;

function exchange(request: string): Fetch {
  return async (port, ca) => {
    const socket = connectTls({ host: "127.0.0.1", port, servername: "localhost", ca });
    let text = "";
    socket.on("data", (bytes) => {
      text += bytes.toString("latin1");
    });
    socket.write(request, "latin1");
    while (text.length < VALUE.length || !text.includes(VALUE)) await once(socket, "data");
    return () => socket.destroy();
  };
}

const fetchOverHttp2: Fetch = async (port, ca) => {
  const session = connectHttp2(`https://127.0.0.1:${port}`, {
    servername: "localhost",
    ca,
    settings: { initialWindowSize: 2 ** 24 },
  });
  await once(session, "connect");
  session.setLocalWindowSize(2 ** 24);
  const pieces = await session.request({ ":path": "/v1/keys/key" }).toArray();
  assert.equal(pieces.join(""), VALUE);
  return () => session.destroy();
};

const PROTOCOLS: [name: string, flag: string, fetch: Fetch][] = [
  ["RESP", "--tls-port", exchange("*2\r\n$3\r\nGET\r\n$3\r\nkey\r\n")],
  ["mutual TLS", "--tls-port", exchange("*2\r\n$3\r\nGET\r\n$3\r\nkey\r\n")],
  ["HTTP/1.1", "--https-port", exchange("GET /v1/keys/key HTTP/1.1\r\nHost: localhost\r\n\r\n")],
  ["WebSocket", "--https-port", exchange(UPGRADE + FRAME)],
  ["HTTP/2", "--https-port", fetchOverHttp2],
];

for (const [name, flag, fetchValue] of PROTOCOLS) {
  Deno.test(
    `idle connections on Node.js keep less than their replies: ${name}`,
    needsAll(needs("openssl"), needsNodeRuntime(), needsLinux("/proc")),
    () =>
      withCertificates(async (folder, files) => {
        const port = freePort();
        const mutual = ["--tls-auth-clients", "optional", "--tls-ca-cert-file", `${folder}/ca.pem`];
        const flags = [...files, flag, `${port}`, ...name === "mutual TLS" ? mutual : []];
        await using server = await startServer({ workers: 1, runtime: "node", flags });
        using stack = new DisposableStack();
        const ca = Deno.readTextFileSync(`${folder}/ca.pem`);
        await ask(server, "SET", "key", VALUE);
        for (let i = 0; i < 50; i++) stack.defer(await fetchValue(port, ca));
        const beforeMib = statusMib(server, "RssAnon");
        for (let i = 0; i < CLIENT_COUNT; i++) stack.defer(await fetchValue(port, ca));
        await until(
          "the KiB per client are below the limit",
          () => (statusMib(server, "RssAnon") - beforeMib) * 1024 / CLIENT_COUNT,
          (kib) => kib < KEPT_KIB_MAX,
        );
      }),
  );
}
