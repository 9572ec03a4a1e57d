// suite: long
// Uncached POSTs to servers that close their connections, and the local ports that this takes.
import assert from "node:assert/strict";
import { PORTS_BURST_MAX } from "../../../src/proxy/upstream/port_allowance.ts";
import { needs, needsAll, needsLinux, needsPythonModule } from "../../support/needs.ts";
import { until } from "../../support/polling.ts";
import {
  CHAT,
  chat,
  ProxyClient,
  proxyFlags,
  startProxy,
} from "../../support/proxy/proxy_client.ts";
import { OK, RawServer, sized } from "../../support/proxy/raw_upstream.ts";
import { WebServer } from "../../support/proxy/real/web_servers.ts";
import { postOnNewConnection, SingleConnection } from "../../support/proxy/single_connection.ts";
import { makeCertificates } from "../../support/servers/certificates.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { startServer } from "../../support/servers/server.ts";

const LINUX = needsLinux("the state of sockets");
const TIME_WAIT = "06";
const SERVERS = [
  ["uvicorn", needsPythonModule("uvicorn")],
  ["gunicorn", needsPythonModule("gunicorn")],
  ["nginx", needs("nginx")],
] as const;

/** Returns the local sockets that lead to a server, with their states. */
function socketsTo(url: string): string[] {
  const port = Number(new URL(url).port);
  return Deno.readTextFileSync("/proc/net/tcp").trim().split("\n").slice(1)
    .map((line) => line.trim().split(/ +/))
    .filter(([, , remote]) => parseInt(remote.split(":")[1], 16) === port)
    .map(([, local, , state]) => `${local} ${state}`);
}

for (const [name, need] of SERVERS) {
  Deno.test(
    `${name} fails no POST that a direct client would get through`,
    needsAll(LINUX, need),
    async () => {
      await using upstream = new WebServer();
      await upstream[name]();
      await using server = await startServer({ workers: 2, flags: proxyFlags(upstream.url) });
      const { url } = await ProxyClient.of(server);
      using kept = new SingleConnection(url);
      const results = [];
      for (let i = 0; i < 600; i++) {
        if (name === "nginx" && i % 50 === 0) upstream.signal("SIGHUP");
        // Like curl, this client tries again if a kept connection turns out to be closed.
        const result = i < 300 ? "closed" : await kept.post(`${i}`);
        results.push(result === "closed" ? await postOnNewConnection(url, `${i}`) : result);
      }
      // Each of gunicorn's six workers may accept a connection as it ends, and drop it.
      const failures = results.filter((result) => result !== 200);
      assert.ok(failures.length <= (name === "gunicorn" ? 6 : 0), failures.join());
    },
  );
}

Deno.test(
  "a client sees a close that its request has crossed, and a 502 for a crash",
  LINUX,
  async () => {
    using upstream = await new RawServer().listen();
    await using server = await startServer({ flags: proxyFlags(upstream.url) });
    using client = new SingleConnection((await ProxyClient.of(server)).url);
    for (const [ending, expected] of [["resetAndDestroy", "closed"], ["destroy", 502]] as const) {
      const first = client.post("$");
      await (await upstream.next("$")).peer.write(OK + sized("a"));
      assert.equal(await first, 200);
      const second = client.post("$");
      (await upstream.next("$")).peer.socket[ending]();
      assert.equal(await second, expected);
    }
    assert.equal(upstream.peers.length, 2);
  },
);

Deno.test(
  "closed connections keep no local port, and the server sees no reset",
  LINUX,
  async () => {
    using upstream = await new RawServer().listen();
    await using server = await startServer({ flags: proxyFlags(upstream.url) });
    const { url } = await ProxyClient.of(server);
    const before = socketsTo(upstream.url);
    for (const status of [200, 401, 200, 500]) {
      const result = postOnNewConnection(url, "$");
      const { peer } = await upstream.next("$");
      await peer.write(`HTTP/1.1 ${status} \r\n${sized("a")}`);
      assert.equal(await result, status);
      await until("a normal end of input", () => peer.socket.readableEnded);
      await peer.closed();
    }
    const added = socketsTo(upstream.url).filter((socket) => !before.includes(socket));
    assert.deepEqual(added.filter((socket) => socket.endsWith(TIME_WAIT)), []);
  },
);

Deno.test(
  "closed TLS connections keep no local port",
  needsAll(LINUX, needs("openssl")),
  async () => {
    using folder = new DataDirectory();
    await makeCertificates(folder.path);
    const [cert, key] = ["cert", "key"].map((name) =>
      Deno.readTextFileSync(`${folder.path}/${name}.pem`)
    );
    await using upstream = Deno.serve(
      { hostname: "127.0.0.1", port: 0, cert, key, onListen() {} },
      () => new Response("a"),
    );
    const origin = `https://127.0.0.1:${upstream.addr.port}`;
    await using server = await startServer({
      flags: proxyFlags(origin),
      env: { DENO_CERT: `${folder.path}/ca.pem` },
    });
    const { url } = await ProxyClient.of(server);
    const before = socketsTo(origin);
    for (let i = 0; i < 50; i++) assert.equal(await postOnNewConnection(url, "a"), 200);
    const added = socketsTo(origin).filter((socket) => !before.includes(socket));
    assert.deepEqual(added.filter((socket) => socket.endsWith(TIME_WAIT)), []);
  },
);

for (const [setting, expected] of [["yes", 1], ["no", 6]] as const) {
  Deno.test(`with --proxy-reuse-connections ${setting}, a client's calls take ${expected} connections`, async () => {
    await using setup = await startProxy({
      workers: 1,
      flags: ["--proxy-reuse-connections", setting],
    });
    const { model, proxy } = setup;
    const sockets = new Set();
    model.behave = ({ response }) => {
      sockets.add(response.socket);
      response.end();
    };
    using client = new SingleConnection(proxy.url + CHAT);
    for (let i = 0; i < 3; i++) {
      await client.post(JSON.stringify(chat(`${i}`)));
      await client.post(JSON.stringify(chat(`${i}`, { store: true })));
    }
    assert.equal(sockets.size, expected);
  });
}

Deno.test("without the C library, clients share connections before ports run out", async () => {
  await using setup = await startProxy({ workers: 1, env: { MAYFLY_PUBLIC_RUNTIME: "yes" } });
  const { model, proxy } = setup;
  const sockets = new Set();
  model.behave = ({ response }) => {
    sockets.add(response.socket);
    response.end();
  };
  while (sockets.size === model.calls.length) {
    assert.equal(await postOnNewConnection(proxy.url, "a"), 200);
    assert.ok(sockets.size < 10 * PORTS_BURST_MAX);
  }
  assert.ok(sockets.size >= PORTS_BURST_MAX, `${sockets.size}`);
});
