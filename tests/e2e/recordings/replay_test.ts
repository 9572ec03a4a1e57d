// suite: long
// What `--proxy-replay` does with a folder that `--proxy-record` has written.
import assert from "node:assert/strict";
import { cpSync } from "node:fs";
import { gzipSync } from "node:zlib";
import OpenAI from "openai";
import { type ModelCall, sendJson } from "../../support/proxy/mock_model.ts";
import {
  CHAT,
  chat,
  EMBEDDINGS,
  type ProxyClient,
  proxyFlags,
} from "../../support/proxy/proxy_client.ts";
import { RawServer } from "../../support/proxy/raw_upstream.ts";
import { RecordingRuns } from "../../support/proxy/recording_runs.ts";
import { ROOT } from "../../support/servers/serve_task.ts";
import { runMayfly } from "../../support/servers/server.ts";

const BINARY = Uint8Array.from({ length: 256 }, (_, i) => i), encoder = new TextEncoder();
const post = (body: object): RequestInit => ({ method: "POST", body: JSON.stringify(body) });
const form = new FormData();
form.set("model", "m");
form.set("file", new File([BINARY], "a.wav"));

/** The exchanges of tests/fixtures/recordings-v1. */
const EXCHANGES: [path: string, request: RequestInit, status: number, body: string | Uint8Array][] =
  [
    [
      CHAT,
      post(chat("grüße", { temperature: 1 })),
      200,
      '{ "b":1.0,\r\n "a":12345678901234567890}',
    ],
    [
      CHAT,
      post(chat("a", { stream: true })),
      200,
      '\ufeffdata: {"error":"\u2028"}\r\n\r\ndata: 😀',
    ],
    [CHAT, post(chat("a", { max_tokens: 1e9 })), 400, '{"error":"too long"}'],
    [EMBEDDINGS, post({ model: "m", input: ["a", "b"] }), 200, '{"data":[[1e-7],[NaN]]}'],
    [EMBEDDINGS, post({ model: "m", input: ["b"] }), 200, '{"data":[[2]]}'],
    ["/v1/audio/speech", post({ input: "a" }), 200, BINARY],
    ["/v1/audio/transcriptions", { method: "POST", body: form }, 200, "a"],
    ["/v1/files/1", { method: "PUT", body: BINARY }, 201, ""],
    ["/v1/files/1?page=2", {}, 200, "queued"],
    ["/v1/files/1?page=2", {}, 200, "done"],
    ["/v1/files/1", { method: "DELETE" }, 204, ""],
    ["/v1/files/1", { method: "HEAD" }, 404, ""],
  ];

async function assertExchanges(proxy: ProxyClient): Promise<void> {
  for (const [path, request, status, body] of EXCHANGES) {
    const response = await fetch(proxy.url + path, request);
    assert.deepEqual(
      [path, response.status, response.headers.get("etag"), await response.bytes()],
      [path, status, '"1"', typeof body === "string" ? encoder.encode(body) : body],
    );
  }
}

function answerExchange({ number, response }: ModelCall): void {
  const [, , status, body] = EXCHANGES[number - 1], isZipped = number === 1;
  response.writeHead(status, { etag: '"1"', ...isZipped && { "content-encoding": "gzip" } });
  response.end(isZipped ? gzipSync(body) : body);
}

Deno.test("any exchange replays byte for byte, also from reformatted files", async () => {
  await using runs = await RecordingRuns.start();
  runs.model.behave = answerExchange;
  assert.match((await runs.run("record", assertExchanges)).log, /files hold prompts and answers/);
  const state = () => runs.paths().map((path) => [path, Deno.statSync(path).mtime]),
    before = state();
  assert.equal(before.length, EXCHANGES.length);
  assert.match((await runs.run("record", assertExchanges)).log, /12 replayed, 0 recorded/);
  assert.deepEqual(state(), before);

  for (const path of runs.paths()) {
    const text = JSON.stringify(JSON.parse(Deno.readTextFileSync(path)), null, "\t");
    Deno.writeTextFileSync(path, `\ufeff${text.replaceAll("\n", "\r\n")}`);
  }
  Deno.renameSync(runs.pathsWith("queued")[0], `${runs.dir}/zuerst geprüft.json`);
  Deno.writeTextFileSync(`${runs.dir}/README.md`, "Recorded answers");
  const { mtime } = Deno.statSync(runs.dir);
  using other = await new RawServer().listen();
  const options = { upstream: other.url, flags: ["--proxy-ollama"] };
  assert.match((await runs.run("replay", assertExchanges, options)).log, /0 misses, 0 unused/);
  assert.deepEqual([other.peers, Deno.statSync(runs.dir).mtime], [[], mtime]);
});

Deno.test("version 1 of the files replays", async () => {
  await using runs = await RecordingRuns.start();
  cpSync(`${ROOT}tests/fixtures/recordings-v1`, runs.dir, { recursive: true });
  await runs.run("replay", assertExchanges);
});

Deno.test("a miss is explained, is not retried, and fails the run", async () => {
  await using runs = await RecordingRuns.start();
  const ask = ({ url }: ProxyClient, content: string, user = "1") =>
    new OpenAI({ baseURL: `${url}/v1`, apiKey: "fake", defaultQuery: { key: "hidden" } })
      .chat.completions.create({ model: "m", user, messages: [{ role: "user", content }] });
  await runs.run("record", async (proxy) => {
    for (const content of ["Name a long river", "Count to ten"]) await ask(proxy, content);
  });
  const [river] = runs.pathsWith("river");
  const message = `no recording of POST ${CHAT}: the nearest, ${river}, differs at ` +
    "$.messages[0].content (from character 8)";
  const { log } = await runs.run("replay", async (proxy) => {
    await assert.rejects(ask(proxy, "Name a short river"), { message: `424 mayfly: ${message}` });
    await ask(proxy, "Count to ten", "2");
  }, { exitCode: 1, flags: ["--proxy-ignore-field", "user"] });
  for (const line of [message, `unused: ${river}`, "1 replayed, 1 miss, 1 unused file"]) {
    assert.ok(log.split("stopping")[1].includes(line), log);
  }
  assert.doesNotMatch(log, /hidden/);
});

Deno.test("a damaged file is named and never replaced, and a deleted one is recorded again", async () => {
  await using runs = await RecordingRuns.start();
  await runs.run("record", (proxy) => proxy.post(CHAT, chat("a")));
  const [path] = runs.paths();
  Deno.writeTextFileSync(path, "<<<<<<< HEAD\n", { append: true });
  for (const mode of ["replay", "record"] as const) {
    await runs.run(mode, async (proxy) => {
      const { status, text } = await proxy.post(CHAT, chat("a"));
      assert.ok(text.includes(`${path}: it has merge conflict markers`), text);
      assert.deepEqual([status, runs.pathsWith("<<<"), runs.model.callCount], [424, [path], 1]);
      if (mode === "replay") return;
      Deno.removeSync(runs.dir, { recursive: true });
      assert.equal((await proxy.post(CHAT, chat("a"))).cache, "fwd=miss");
      assert.equal((await proxy.post(CHAT, chat("a"))).cache, "hit");
    }, { exitCode: 1 });
  }
});

Deno.test("the shutdown lists more unused files than the log's buffer holds", async () => {
  await using runs = await RecordingRuns.start();
  await runs.run("record", (proxy) => proxy.post("/jobs", {}));
  const [path] = runs.paths();
  for (let i = 0; i < 10_000; i++) Deno.linkSync(path, `${path}-${i}.json`);
  const { log } = await runs.run("replay", (proxy) => proxy.post("/jobs", {}));
  assert.equal(log.match(/unused: /g)!.length, 10_000);
});

Deno.test("two branches have no file in common, even if their tests share a request", async () => {
  await using first = await RecordingRuns.start(), second = await RecordingRuns.start();
  const suite = (name: string) => async (proxy: ProxyClient) => {
    assert.equal((await proxy.post(CHAT, chat("shared"))).status, 200);
    return (await proxy.post(CHAT, chat(name))).text;
  };
  second.model.behave = (call) => sendJson(call, call.number);
  const a = await first.run("record", suite("a")), b = await second.run("record", suite("b"));
  cpSync(second.dir, first.dir, { recursive: true });
  assert.equal(first.paths().length, 4);
  const { result, log } = await first.run(
    "replay",
    (proxy) => Promise.all([suite("b")(proxy), suite("a")(proxy)]),
  );
  assert.deepEqual(result, [b.result, a.result]);
  assert.match(log, /is ignored, because \S+ has the same request/);
});

Deno.test("a redirect leads through the proxy, wherever the upstream is", async () => {
  await using runs = await RecordingRuns.start();
  runs.model.behave = (call) => sendJson(call, {}, 307, { location: `${runs.model.url}/b?c=d` });
  for (
    const [mode, url] of [["record", runs.model.url], ["replay", "http://127.0.0.1:1"]] as const
  ) {
    const { result } = await runs.run(mode, (proxy) => proxy.post("/p/a", {}), {
      upstream: `/p=${url}`,
    });
    assert.equal(result.headers.get("location"), "/p/b?c=d");
  }
});

Deno.test("the server refuses a folder or flags that it cannot use", async () => {
  const proxy = proxyFlags("http://127.0.0.1:1"), file = `${ROOT}deno.json`;
  const cases: [string[], number, RegExp][] = [
    [[...proxy, "--proxy-replay", "absent"], 1, /--proxy-replay ".*absent": no such folder/],
    [[...proxy, "--proxy-replay", file], 1, /--proxy-replay ".*deno.json"/],
    [[...proxy, "--proxy-record", file], 1, /--proxy-record ".*deno.json"/],
    [["--proxy-replay", "a"], 2, /--proxy-replay needs --proxy/],
    [[...proxy, "--proxy-replay", ""], 2, /--proxy-replay/],
    [[...proxy, "--proxy-replay", "a", "--proxy-record", "a"], 2, /use only one/],
    [[...proxy, "--proxy-record", "a", "--proxy-rerecord", "a"], 2, /use only one/],
    [
      [...proxy, "--proxy-replay", ".", "--proxy-ignore-text", "(a"],
      2,
      /"\(a" is not valid.*missing/,
    ],
    [
      [...proxy, "--proxy-replay", ".", "--proxy-ignore-text", "(?<=a)b"],
      2,
      /no lookahead or lookbehind/,
    ],
    [[...proxy, "--proxy-record-header", "X-Api-Key"], 2, /no credential/],
  ];
  for (const [flags, exitCode, message] of cases) {
    const { code, stderr } = await runMayfly(
      ["serve", "--port", "0", "--http-port", "off", "--persistence", "off", ...flags],
    );
    assert.match(stderr, message);
    assert.equal(code, exitCode);
  }
});
