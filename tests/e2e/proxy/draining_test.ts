// suite: long
// A server that is asked to stop first lets the proxy's running answers finish.
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { HTTP_DRAIN_QUIET_MS_MAX } from "../../../src/limits.ts";
import { connect, plain } from "../../support/clients/resp_client.ts";
import { needsLinux, needsUnix } from "../../support/needs.ts";
import { until } from "../../support/polling.ts";
import { EVENT_HEADERS } from "../../support/proxy/mock_model.ts";
import {
  CHAT,
  chat,
  ProxyClient,
  proxyFlags,
  received,
  startProxy,
} from "../../support/proxy/proxy_client.ts";
import { startServer } from "../../support/servers/server.ts";

const EXIT_MS_MAX = 60_000;
/** A test that waited for this drain time would fail. */
const LONG_DRAIN = ["--proxy-drain-time", "600s"];

type Running = Awaited<ReturnType<typeof startProxy>>;

async function shutDown({ server }: Running, ...options: string[]): Promise<void> {
  using client = await connect(server.port);
  await assert.rejects(client.command("SHUTDOWN", ...options));
}

function untilRefused(port: number): Promise<boolean> {
  const isRefused = () =>
    Deno.connect({ hostname: "127.0.0.1", port }).then((open) => (open.close(), false), () => true);
  return until("the port is closed", isRefused, (is) => is);
}

/** Starts a request that the model never answers. */
async function hang({ model, proxy }: Running) {
  model.hold();
  const answer = proxy.post(CHAT, chat("hung"));
  await until("the model is called", () => model.calls.length === 1);
  return { answer };
}

function temporaryData() {
  const path = Deno.makeTempDirSync({ prefix: "mayfly-drain-" });
  return {
    flags: ["--persistence", "on", "--data-dir", path],
    [Symbol.dispose]: () => Deno.removeSync(path, { recursive: true }),
  };
}

/** Opens a connection, and returns a function that sends a request on it and reads the headers. */
async function keptAlive(port: number) {
  const connection = await Deno.connect({ hostname: "127.0.0.1", port });
  const ask = async () => {
    const buffer = new Uint8Array(4096);
    // The proxy refuses this by itself, in one write.
    await connection.write(
      new TextEncoder().encode("GET /a/%2e%2e%2f HTTP/1.1\r\nhost: localhost\r\n\r\n"),
    );
    return new TextDecoder().decode(buffer.subarray(0, await connection.read(buffer) ?? 0));
  };
  return Object.assign(ask, { [Symbol.dispose]: () => connection.close() });
}

for (const [name, env] of Object.entries({ native: {}, public: { MAYFLY_PUBLIC_RUNTIME: "1" } })) {
  Deno.test(`running answers finish and are stored, with the ${name} runtime`, async () => {
    using data = temporaryData();
    await using running = await startProxy({ flags: [...LONG_DRAIN, ...data.flags], env });
    const { model, server, proxy } = running, release = model.hold();
    // With so many keys, some calls run on another worker than their client's.
    const requests = Array.from({ length: 16 }, (_, i) => chat(`${i}`, { stream: i % 2 === 0 }));
    const pending = Promise.all(requests.map((request) => proxy.post(CHAT, request)));
    await until("all calls run", () => model.calls.length === requests.length);
    await shutDown(running);

    const ready = await received(await fetch(`http://127.0.0.1:${server.httpPort}/readyz`));
    assert.deepEqual([ready.status, JSON.parse(ready.text).reason], [503, "stopping"]);
    await server.untilLogged(/waiting up to 600 s for 16 proxy answers/);
    await untilRefused(proxy.port);
    assert.equal(await proxy.command("SET", "k", "v"), "+OK");
    release();
    const answers = await pending;
    for (const { status, isCut, headers } of answers) {
      assert.deepEqual([status, isCut, headers.get("connection")], [200, false, "close"]);
    }
    assert.equal(await server.exit(EXIT_MS_MAX), 0);
    assert.doesNotMatch(server.output().stderr, /cut \d|listener|timed out/);

    await using again = await startServer({ flags: [...proxyFlags(model.url), ...data.flags] });
    const restarted = await ProxyClient.of(again);
    for (const request of requests) {
      assert.match((await restarted.post(CHAT, request)).cache, /^hit/);
    }
  });
}

Deno.test("a stream that has begun is sent to its end", async () => {
  await using running = await startProxy({ flags: LONG_DRAIN });
  const { model, server, proxy } = running, rest = `data: ${"x".repeat(2 ** 22)}\n\n`;
  model.behave = ({ response }) => response.writeHead(200, EVENT_HEADERS).write("data: 1\n\n");
  const response = await proxy.open(CHAT, chat("a", { stream: true, temperature: 1 }));
  await shutDown(running);
  await untilRefused(proxy.port);
  model.calls[0].response.end(rest);
  const { text, isCut } = await received(response);
  assert.deepEqual([text.length, isCut], ["data: 1\n\n".length + rest.length, false]);
  assert.equal(await server.exit(EXIT_MS_MAX), 0);
});

Deno.test("idle connections do not delay the stop", async () => {
  await using running = await startProxy({ flags: LONG_DRAIN });
  using ask = await keptAlive(running.proxy.port);
  using _silent = await keptAlive(running.proxy.port);
  assert.match(await ask(), /^HTTP\/1.1 400/);
  assert.equal(await running.server.stop(), 0);
  assert.doesNotMatch(running.server.output().stderr, /proxy answer|timed out/);
});

Deno.test(
  "a kept-alive connection gets a last answer after the port has closed",
  needsLinux("closing only a listener"),
  async () => {
    await using running = await startProxy({ flags: LONG_DRAIN, workers: 1 });
    using ask = await keptAlive(running.proxy.port);
    assert.doesNotMatch(await ask(), /connection: close/);
    const { answer } = await hang(running);
    await shutDown(running);
    await untilRefused(running.proxy.port);
    // Idle connections stay open for as long as requests keep coming.
    for (let ms = 0; ms < 1.5 * HTTP_DRAIN_QUIET_MS_MAX; ms += 200) {
      assert.match(await ask(), /^HTTP\/1.1 400.*connection: close/s);
      await sleep(200);
    }
    await shutDown(running, "NOW");
    await answer;
    assert.equal(await running.server.exit(EXIT_MS_MAX), 0);
  },
);

for (const [flags, options] of [[["--proxy-drain-time", "1s"], []], [LONG_DRAIN, ["NOW"]]]) {
  Deno.test(`SHUTDOWN ${[...options, "with", ...flags].join(" ")} cuts a hung answer`, async () => {
    await using running = await startProxy({ flags });
    const { answer } = await hang(running);
    await shutDown(running, ...options);
    assert.equal((await answer).status, 503);
    assert.equal(await running.server.exit(EXIT_MS_MAX), 0);
    assert.match(running.server.output().stderr, /cut 1 proxy answer\b/);
  });
}

Deno.test(
  "a second signal ends the wait, and the WAL is synced",
  needsUnix("signals"),
  async () => {
    using data = temporaryData();
    await using running = await startProxy({ flags: [...LONG_DRAIN, ...data.flags] });
    const { server, proxy } = running, { answer } = await hang(running);
    Deno.kill(server.pid, "SIGTERM");
    await server.untilLogged(/waiting up to 600 s for 1 proxy answer\b/);
    // Signals within a second count as one.
    await new Promise((resolve) => setTimeout(resolve, 1100));
    await proxy.command("SET", "k", "v");
    Deno.kill(server.pid, "SIGINT");
    assert.equal((await answer).status, 503);
    assert.equal(await server.exit(EXIT_MS_MAX), 0);
    assert.match(server.output().stderr, /cut 1 proxy answer\b.*stopped/s);
    await using again = await startServer({ flags: data.flags });
    using client = await connect(again.port);
    assert.equal(plain(await client.command("GET", "k")), "v");
  },
);
