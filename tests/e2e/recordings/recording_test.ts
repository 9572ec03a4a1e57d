// suite: long
// What `--proxy-record` keeps of equal requests, failures, credentials and clients that leave.
import assert from "node:assert/strict";
import { sleep } from "../../../src/runtime/sleep.ts";
import { ABANDONED_AFTER_MS, CACHED_BYTES_MAX } from "../../../src/proxy/resources/proxy_limits.ts";
import { until } from "../../support/polling.ts";
import { EVENT_HEADERS, sendJson } from "../../support/proxy/mock_model.ts";
import {
  CHAT,
  chat,
  EMBEDDINGS,
  type ProxyClient,
  received,
  startProxy,
} from "../../support/proxy/proxy_client.ts";
import { OK, RawServer } from "../../support/proxy/raw_upstream.ts";
import { RecordingRuns } from "../../support/proxy/recording_runs.ts";

const SAMPLED = chat("a", { temperature: 1, stream: true });
const inParallel = <Each>(length: number, run: (i: number) => Promise<Each>) =>
  Promise.all(Array.from({ length }, (_, i) => run(i)));

Deno.test("equal inference requests get the first answer of their sample", async () => {
  await using runs = await RecordingRuns.start();
  const body = chat("a", { temperature: undefined, stream: true });
  runs.model.eventMs = 20;
  const suite = async (proxy: ProxyClient) => {
    const answers = await inParallel(
      40,
      (i) => proxy.post(CHAT, body, { "x-sample": `${i % 2}` }),
    );
    answers.push(await proxy.post(CHAT, body, { "x-sample": "0", "cache-control": "no-cache" }));
    await proxy.untilIdle();
    return answers.map(({ text }) => text);
  };
  const { result } = await runs.run("record", suite);
  assert.deepEqual([new Set(result).size, runs.model.callCount, runs.paths().length], [2, 2, 2]);
  assert.deepEqual((await runs.run("replay", suite)).result, result);
});

Deno.test("other equal requests keep their answers in sequence, on any connection", async () => {
  await using runs = await RecordingRuns.start();
  runs.model.behave = (call) => sendJson(call, call.number, call.number === 2 ? 503 : 200);
  const polls = (count: number) => async (proxy: ProxyClient) => {
    const texts: string[] = [];
    while (texts.length < count) {
      texts.push((await proxy.post("/jobs", {}, { connection: "close" })).text);
    }
    return texts.join(" ");
  };
  assert.equal((await runs.run("record", polls(3))).result, "1 2 3");
  const all = "1 3 4 5 6 7 8 9 10 11 12 13";
  assert.equal((await runs.run("record", polls(12))).result, all);
  assert.equal((await runs.run("replay", polls(14))).result, `${all} 13 13`);
  for (const mode of ["record", "replay"] as const) {
    const { result } = await runs.run(mode, (proxy) => inParallel(20, () => polls(1)(proxy)));
    assert.equal(new Set(result).size, 20);
  }
});

Deno.test("transient failures are passed on and listed, but not kept", async () => {
  await using runs = await RecordingRuns.start();
  const statuses = [401, 402, 403, 408, 429, 500, 529], { model } = runs;
  const { log } = await runs.run("record", async (proxy) => {
    for (const status of [...statuses, 400]) {
      model.behave = (call) => sendJson(call, "API_KEY_INVALID", status, { "retry-after": "7" });
      const answer = await proxy.post("/chat/completions", SAMPLED);
      assert.deepEqual([answer.status, answer.headers.get("retry-after")], [status, "7"]);
    }
    model.behave = (call) => sendJson(call, {}, 404);
    assert.match((await proxy.post(CHAT, SAMPLED)).text, /remove \/v1/);
    model.behave = ({ response }) => response.destroy();
    assert.equal((await proxy.post(CHAT, SAMPLED)).status, 502);
    model.behave = ({ response }) => response.writeHead(200, EVENT_HEADERS).write("data: 1\n\n");
    const stream = await proxy.open(CHAT, SAMPLED);
    model.calls.at(-1)!.response.destroy();
    assert.ok((await received(stream)).isCut);
    assert.equal(
      (await proxy.post(CHAT, SAMPLED, { "cache-control": "only-if-cached" })).status,
      504,
    );
    await proxy.untilIdle();
  }, { upstream: `${model.url}/v1` });
  assert.deepEqual(runs.paths(), []);
  for (const text of [...statuses.map((status) => `status ${status}`), "11 not recorded"]) {
    assert.ok(log.split("stopping")[1].includes(text), log);
  }
});

Deno.test("a body that ends with its connection is kept only if it is whole", async () => {
  await using runs = await RecordingRuns.start();
  using raw = await new RawServer().listen();
  const ends = [
    "text/event-stream\r\n\r\ndata: {}\n\n",
    'application/json\r\n\r\n{"a',
    "application/json\r\n\r\n{}",
  ];
  const { log } = await runs.run("record", async (proxy) => {
    for (const end of ends) {
      const answer = proxy.post(CHAT, SAMPLED, { "x-sample": `${end.length}` });
      (await raw.next("true}")).peer.end(`${OK}content-type: ${end}`);
      await answer;
    }
  }, { upstream: raw.url });
  assert.match(log, /closed midway \(2 times\)\n.*1 recorded/);
});

Deno.test("a stream whose client has left is recorded, even during shutdown", async () => {
  await using runs = await RecordingRuns.start();
  Object.assign(runs.model, { eventMs: 100, wordCount: 30 });
  const leave = async (proxy: ProxyClient) =>
    await (await proxy.open(CHAT, SAMPLED)).body!.cancel();
  const { log } = await runs.run("record", leave, { flags: ["--proxy-grace-time", "0"] });
  assert.match(log, /not recorded: .* within --proxy-grace-time/);
  await runs.run("record", leave);
  const { result } = await runs.run("replay", (proxy) => proxy.post(CHAT, SAMPLED));
  assert.match(result.text, /wörd2\.29 .*\[DONE\]/s);
});

Deno.test("the retry of a hung request makes a new call, which is the one replayed", async () => {
  await using runs = await RecordingRuns.start();
  const paths = [CHAT, "/v1/threads"], { model } = runs;
  const suite = (proxy: ProxyClient) =>
    inParallel(2, async (i) => (await proxy.post(paths[i], SAMPLED)).text);
  const { result } = await runs.run("record", async (proxy) => {
    const release = model.hold(), timeout = new AbortController();
    const first = inParallel(
      2,
      (i) => assert.rejects(proxy.open(paths[i], SAMPLED, {}, timeout.signal)),
    );
    await until("both have arrived", () => model.callCount === 2);
    await sleep(ABANDONED_AFTER_MS);
    timeout.abort();
    await first;
    model.reset();
    const texts = await suite(proxy);
    await proxy.untilIdle();
    release();
    return texts;
  });
  assert.deepEqual((await runs.run("replay", suite)).result, result);
});

Deno.test("credentials reach the upstream, but no file", async () => {
  await using runs = await RecordingRuns.start();
  const flags = ["--proxy-record-header", "x-tenant", "--proxy-password", "SECRET-0"];
  const ask = (secret: string, tenant: string) => (proxy: ProxyClient) =>
    proxy.post(
      `/v1/messages?key=${secret}`,
      chat("a", { mcp_servers: [{ authorization_token: secret }] }),
      {
        authorization: `Bearer ${secret}`,
        "x-sesame": secret,
        "x-tenant": tenant,
        "x-mayfly-password": "SECRET-0",
      },
    );
  const { log } = await runs.run("record", async (proxy) => {
    runs.model.behave = (call) =>
      sendJson(call, 1, 200, { "set-cookie": "SECRET", "x-sesame": "SECRET", "x-tenant": "a" });
    await ask("SECRET-123456789", "a")(proxy);
    const [{ url, headers, json }] = runs.model.calls;
    assert.equal(JSON.stringify([url, headers, json]).match(/SECRET/g)!.length, 4);
    assert.deepEqual(runs.pathsWith("SECRET"), []);
    runs.model.behave = (call) => sendJson(call, call.json.mcp_servers[0].authorization_token);
    await ask("SECRET-123456789", "b")(proxy);
  }, { flags });
  assert.deepEqual(runs.pathsWith("SECRET"), []);
  assert.doesNotMatch(log, /SECRET|seems to hold/);
  const { result } = await runs.run("replay", async (proxy) => {
    assert.equal((await proxy.post(CHAT, SAMPLED)).status, 401);
    return await ask("none", "a")(proxy);
  }, { flags });
  assert.deepEqual([result.text, result.headers.get("x-tenant")], ["1", "a"]);
});

Deno.test("no path leads outside the folder, and the files survive kill -9 at full memory", async () => {
  await using runs = await RecordingRuns.start();
  const paths = [
    "//tmp/a",
    "/a%2fb%5cc%00",
    `/${"long/".repeat(500)}`,
    "/a?b=/../../c",
    "/CON:*",
    "/con:*",
  ];
  const suite = (proxy: ProxyClient) =>
    inParallel(paths.length, async (i) => (await proxy.post(paths[i], {})).text);
  const flags = [
    "--proxy-record",
    runs.dir,
    "--maxmemory",
    "100kb",
    "--maxmemory-policy",
    "noeviction",
  ];
  await using setup = await startProxy({ flags });
  const texts = await suite(setup.proxy);
  await setup.server.kill();
  assert.equal(runs.paths().filter((path) => /\/[a-z\d.-]{1,90}$/.test(path)).length, paths.length);
  assert.deepEqual((await runs.run("replay", suite)).result, texts);
});

Deno.test("a failed write loses no answer, but fails the run", async () => {
  await using runs = await RecordingRuns.start();
  const { result, log } = await runs.run("record", (proxy) => {
    Deno.removeSync(runs.dir);
    Deno.writeTextFileSync(runs.dir, "");
    return proxy.post(CHAT, SAMPLED);
  }, { exitCode: 1 });
  assert.match(result.text, /\[DONE\]/);
  assert.ok(log.includes(`cannot write to ${runs.dir}`), log);
});

Deno.test("a large batch is recorded whole, and exchanges above the limits pass through", async () => {
  await using runs = await RecordingRuns.start();
  const long = `[${"\n  -0.123456789,".repeat(CACHED_BYTES_MAX / 16)}0]`;
  runs.model.behave = ({ response }) => response.end(long);
  const suite = async (proxy: ProxyClient) => {
    const batches = await inParallel(10, () => proxy.post(EMBEDDINGS, { input: ["a"] }));
    assert.ok(batches.every(({ text }) => text === long));
    const others = [await proxy.post(CHAT, SAMPLED), await proxy.post("/v1/files", long)];
    await proxy.untilIdle();
    return others.map(({ status, text }) => text === long || status);
  };
  const { result, log } = await runs.run("record", suite);
  assert.deepEqual(result, [true, true]);
  assert.match(log, /the answer exceeds 32 MiB.*\n.*the request exceeds 32 MiB/);
  assert.deepEqual((await runs.run("replay", suite, { exitCode: 1 })).result, [424, 424]);
});
