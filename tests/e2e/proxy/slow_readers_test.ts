// suite: long, alone
// Clients that do not read their answers stay within a small container, and cost others nothing.
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { crc32 } from "node:zlib";
import { CONTESTED_STALL_MS_MAX } from "../../../src/proxy/resources/proxy_limits.ts";
import { needs, needsAll, needsDeno, needsLinux } from "../../support/needs.ts";
import { until } from "../../support/polling.ts";
import { MockModel } from "../../support/proxy/mock_model.ts";
import { wholeAnswer } from "../../support/proxy/model_answers.ts";
import {
  CHAT,
  chat,
  EMBEDDINGS,
  ProxyClient,
  proxyFlags,
  startProxy,
} from "../../support/proxy/proxy_client.ts";
import { FETCH_ENV } from "../../support/proxy/raw_upstream.ts";
import { anonymousPeakMib } from "../../support/servers/process_memory.ts";
import { freePort, startServer } from "../../support/servers/server.ts";
import { ShellProcess } from "../../support/servers/shell_process.ts";

/** Short segments give the server as small a socket buffer as on a real network. */
const READERS = `
import os, resource, socket, time
resource.setrlimit(resource.RLIMIT_NOFILE, (2100, 2100))
readers = [socket.socket() for _ in range(2000)]
for reader in readers:
    reader.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
    reader.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, 1000)
    reader.connect(("127.0.0.1", int(os.environ["PORT"])))
for reader in readers:
    reader.sendall(os.environ["REQUEST"].encode())
    if "AWAITS_HEAD" in os.environ:
        assert reader.recv(12) == b"HTTP/1.1 200"
print("sent", flush=True)
time.sleep(120)`;
const REQUESTS = [
  [CHAT, chat("a")],
  [EMBEDDINGS, { input: [..."abcdefghijklmnopqrst"], dimensions: 1536 }],
] as const;

for (const [path, request] of REQUESTS) {
  Deno.test(
    `2,000 slow readers of ${path} fit 256 MiB`,
    needsAll(needsLinux("/proc"), needs("python3")),
    async () => {
      // On a busy machine the readers take over a minute, after which a check would call the model.
      const flags = ["--memory-limit", "256mb", "--maxmemory", "0", "--proxy-revalidate", "1h"];
      await using setup = await startProxy({ workers: 1, flags });
      const { model, proxy, server } = setup;
      const long = JSON.stringify(wholeAnswer("chat/completions", "id", ["x".repeat(250_000)]));
      if (path === CHAT) model.behave = ({ response }) => response.end(long);
      await proxy.post(path, request);
      const { text } = await proxy.post(path, request);
      const body = JSON.stringify(request);
      {
        await using readers = new ShellProcess('exec python3 -c "$READERS"', {
          READERS,
          PORT: `${proxy.port}`,
          REQUEST: `POST ${path} HTTP/1.1\r\nhost: localhost\r\naccept: */*\r\n` +
            `content-type: application/json\r\ncontent-length: ${body.length}\r\n\r\n${body}`,
        });
        await until(() => `all requests: ${readers.output}`, () => readers.output.includes("sent"));
        for (let i = 0; i < 2; i++) {
          const again = await proxy.post(path, request);
          assert.deepEqual([again.cache, again.isCut, again.text === text], ["hit", false, true]);
        }
        assert.ok(await proxy.metric("mayfly_proxy_waiting_output_bytes") > 0);
      }
      await proxy.untilIdle();
      assert.match(server.output().stderr, /a client that stopped reading was disconnected/);
      assert.equal(model.calls.length, 1);
      const peakMib = anonymousPeakMib(server);
      console.log(`${peakMib.toFixed(0)} MiB`);
      assert.ok(peakMib < 192, `${peakMib} MiB`);
    },
  );
}

Deno.test(
  "clients that keep reading lose nothing in a small container",
  needsLinux("/proc"),
  async () => {
    const flags = ["--memory-limit", "256mb", "--maxmemory", "0"];
    await using setup = await startProxy({ workers: 1, flags });
    const { model, proxy, server } = setup;
    const long = JSON.stringify(wholeAnswer("chat/completions", "id", ["x".repeat(8e6)]));
    model.behave = ({ response }) => response.end(long);
    await proxy.post(CHAT, chat("a"));
    await proxy.untilIdle();
    const body = JSON.stringify(chat("a"));
    const request = `POST ${CHAT} HTTP/1.0\r\naccept: */*\r\ncontent-type: application/json\r\n` +
      `content-length: ${body.length}\r\n\r\n${body}`;
    const slowUntilMs = performance.now() + 2 * CONTESTED_STALL_MS_MAX;
    const download = async (): Promise<void> => {
      using conn = await Deno.connect({ hostname: "127.0.0.1", port: proxy.port });
      await conn.write(new TextEncoder().encode(request));
      const buffer = new Uint8Array(32_768);
      for (let bytes = 0; bytes < long.length;) {
        bytes += await conn.read(buffer) ?? assert.fail(`cut after ${bytes} bytes`);
        if (performance.now() < slowUntilMs) await sleep(100);
      }
    };
    await Promise.all(Array.from({ length: 60 }, download));
    assert.equal(model.calls.length, 1);
    assert.ok(anonymousPeakMib(server) < 192, `${anonymousPeakMib(server)} MiB`);
  },
);

/** The variables for each way to the model, which also plays the forward proxy. */
const WAYS: Record<string, (model: MockModel) => Record<string, string>> = {
  directly: () => ({}),
  "with tracing": () => ({
    OTEL_DENO: "true",
    OTEL_EXPORTER_OTLP_ENDPOINT: `http://127.0.0.1:${freePort()}`,
  }),
  "through a forward proxy": ({ url }) => ({ HTTP_PROXY: url }),
};

for (const [way, envFor] of Object.entries(WAYS)) {
  Deno.test(
    `2,000 stalled readers of answers that are relayed ${way} fit 256 MiB`,
    needsAll(
      needsLinux("/proc"),
      needs("python3"),
      ...way === "with tracing" ? [needsDeno("tracing")] : [],
    ),
    async () => {
      await using model = await MockModel.start();
      const flags = [...proxyFlags(model.url), "--memory-limit", "256mb", "--maxmemory", "0"];
      await using server = await startServer({ workers: 1, flags, env: envFor(model) });
      const proxy = await ProxyClient.of(server);
      const audio = new Uint8Array(400_000);
      model.behave = ({ response }) => response.end(audio);
      await using readers = new ShellProcess('exec python3 -c "$READERS"', {
        READERS,
        AWAITS_HEAD: "yes",
        PORT: `${proxy.port}`,
        REQUEST: "GET /audio HTTP/1.1\r\nhost: localhost\r\n\r\n",
      });
      await until(() => `all requests: ${readers.output}`, () => readers.output.includes("sent"));
      assert.ok(await proxy.metric("mayfly_proxy_waiting_output_bytes") > 0);
      console.log(`${anonymousPeakMib(server).toFixed(0)} MiB`);
      assert.ok(anonymousPeakMib(server) < 224, `${anonymousPeakMib(server)} MiB`);
    },
  );
}

const LISTENERS = [
  ["HTTP/1", true, {}],
  ["HTTP/2", false, {}],
  ["fetch", true, FETCH_ENV],
] as const;

for (const [name, http1, env] of LISTENERS) {
  Deno.test(`paused listeners lose nothing in a small container, with ${name}`, async () => {
    const flags = ["--memory-limit", "256mb", "--maxmemory", "0"];
    await using setup = await startProxy({ workers: 1, flags, env });
    const { model, proxy } = setup;
    const audio = new Uint8Array(8 * 2 ** 20);
    model.behave = ({ response }) => response.end(audio);
    const listen = async (): Promise<void> => {
      using client = Deno.createHttpClient({ http1 });
      const { body } = await fetch(`${proxy.url}/audio`, { client });
      await sleep(2 * CONTESTED_STALL_MS_MAX);
      let lengthBytes = 0;
      for await (const piece of body!) lengthBytes += piece.length;
      assert.equal(lengthBytes, audio.length);
    };
    await Promise.all(Array.from({ length: 60 }, listen));
  });
}

Deno.test("the unread answer of a finished call leaves the buffers to other calls", async () => {
  await using setup = await startProxy({ workers: 1, flags: ["--proxy-cache-path", "/audio"] });
  const { model, proxy } = setup;
  const audio = new Uint8Array(30 * 2 ** 20);
  model.behave = ({ response }) => response.end(audio);
  const paused = await proxy.open("/audio", {});
  const waiting = () => proxy.metric("mayfly_proxy_waiting_output_bytes");
  await until("the answer counts as output", waiting, (bytes) => bytes >= audio.length);
  assert.equal((await paused.bytes()).length, audio.length);
  await proxy.untilIdle();
});

for (const kind of ["streamed", "whole", "cached"]) {
  Deno.test(`paused listeners of ${kind} speech lose nothing, and other clients keep hitting`, async () => {
    const flags = ["--memory-limit", "256mb", "--maxmemory", "64mb", "--proxy-cache-sampled"];
    await using setup = await startProxy({ workers: 1, flags });
    const { model, proxy } = setup;
    const embed = () => proxy.post(EMBEDDINGS, { input: "a" });
    await embed();
    const audio = new Uint8Array(8 * 2 ** 20).map((_, i) => i % 251);
    const headers = {
      "content-type": "audio/wav",
      ...kind !== "streamed" && { "content-length": audio.length },
    };
    model.behave = ({ response }) => response.writeHead(200, headers).end(audio);
    const speak = (i: number) =>
      proxy.open("/audio/speech", { input: kind === "cached" ? "a" : `${i}` });
    await (await speak(-1)).bytes();
    await proxy.untilIdle();
    const listeners = await Promise.all(Array.from({ length: 60 }, (_, i) => speak(i)));
    await sleep(2 * CONTESTED_STALL_MS_MAX);
    assert.equal((await embed()).cache, "hit");
    for (const listener of listeners) assert.equal(crc32(await listener.bytes()), crc32(audio));
    await proxy.untilIdle();
  });
}
