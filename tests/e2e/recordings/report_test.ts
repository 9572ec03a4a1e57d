// suite: long
// What clients and the log are told about misses, retries, secrets and ignored text.
import assert from "node:assert/strict";
import { EVENT_HEADERS, sendJson } from "../../support/proxy/mock_model.ts";
import { CHAT, chat, type ProxyClient, startProxy } from "../../support/proxy/proxy_client.ts";
import { RecordingRuns } from "../../support/proxy/recording_runs.ts";

const DATE_FLAGS = ["--proxy-ignore-text", String.raw`\d{4}-\d\d-\d\d`];

Deno.test("a miss has status 424, unless its client would retry that or a flag says so", async () => {
  await using runs = await RecordingRuns.start();
  Deno.mkdirSync(runs.dir, { recursive: true });
  const clients = [
    { "user-agent": "Anthropic/JS 1.0" },
    { "user-agent": "langchainjs-openai/1.0.0" },
    { "user-agent": "Anthropic/JS 1.0", "anthropic-dangerous-direct-browser-access": "true" },
    { "x-goog-api-client": "genai-js/0.24.1" },
  ];
  const suite = (proxy: ProxyClient) =>
    Promise.all(clients.map(async (headers) => (await proxy.post(CHAT, {}, headers)).status));
  assert.deepEqual((await runs.run("replay", suite, { exitCode: 1 })).result, [424, 400, 400, 400]);
  const options = { exitCode: 1, flags: ["--proxy-miss-status", "404"] };
  assert.deepEqual((await runs.run("replay", suite, options)).result, [404, 404, 404, 404]);
});

Deno.test("a request under no prefix is a gap while recording, and a miss in a replay", async () => {
  await using runs = await RecordingRuns.start();
  const upstream = `/openai=${runs.model.url}`;
  const suite = (proxy: ProxyClient) => proxy.post(CHAT, chat("a"));
  const recorded = await runs.run("record", suite, { upstream });
  assert.equal(recorded.result.status, 404);
  assert.match(recorded.log, /not recorded: POST \/v1\S+: .* prefixes \/openai\n.*1 not recorded/);
  const { result, log } = await runs.run("replay", suite, { upstream, exitCode: 1 });
  assert.equal(result.status, 424);
  assert.match(result.text, /no recording of POST \/v1\S+: .* prefixes \/openai/);
  assert.match(log, /1 miss,/);
});

Deno.test("a failure whose retry is recorded is no gap, unless the API key has changed", async () => {
  await using runs = await RecordingRuns.start();
  const { log } = await runs.run("record", async (proxy) => {
    const send = (path: string, prompt: string, status: number, key = "a") => {
      runs.model.behave = (call) => sendJson(call, {}, status);
      return proxy.post(path, chat(prompt), { "x-api-key": key });
    };
    for (const path of [CHAT, "/v1/threads"]) {
      for (const status of [429, 529, 200]) await send(path, "retried", status);
    }
    await send("/v1/threads", "retried", 500);
    await send(CHAT, "rejected", 401, "wrong");
    await send(CHAT, "rejected", 200);
    await send(CHAT, "retried", 401, "wrong");
  });
  const warnings = log.split("stopping")[1].match(/(?<=WARN\w* +main: ).*/g)!;
  assert.match(warnings[0], /^a request that differs only in x-api-key .*post-v1-chat.*X-Sample$/);
  assert.deepEqual(warnings.slice(1), [
    "not recorded: POST /v1/threads: status 500",
    `not recorded: POST ${CHAT}: status 401 (2 times)`,
  ]);
  assert.match(log, /3 recorded, 3 not recorded/);
  assert.doesNotMatch(log, /not recorded.*status 429/);
});

Deno.test("a retry does not share a stream that has reported an overload", async () => {
  await using runs = await RecordingRuns.start();
  const request = chat("a", { stream: true });
  const suite = async (proxy: ProxyClient) => (await proxy.post("/v1/messages", request)).text;
  const { result, log } = await runs.run("record", async (proxy) => {
    const error = JSON.stringify({ type: "error", error: { type: "overloaded_error" } });
    runs.model.behave = ({ response }) =>
      response.writeHead(200, EVENT_HEADERS).write(`event: error\ndata: ${error}\n\n`);
    const failed = (await proxy.open("/v1/messages", request)).body!.getReader();
    assert.match(new TextDecoder().decode((await failed.read()).value), /overloaded_error/);
    runs.model.reset();
    const text = await suite(proxy);
    await failed.cancel();
    await proxy.untilIdle();
    return text;
  });
  assert.match(result, /message_stop/);
  assert.match(log, /1 recorded, 0 not recorded/);
  assert.equal((await runs.run("replay", suite)).result, result);
});

Deno.test("--proxy-ignore-text applies to existing files, and reports two that it makes equal", async () => {
  await using runs = await RecordingRuns.start();
  runs.model.behave = (call) => sendJson(call, call.number);
  const ask = (...prompts: string[]) => async (proxy: ProxyClient) => {
    const texts: string[] = [];
    for (const prompt of prompts) texts.push((await proxy.post(CHAT, chat(prompt))).text);
    return texts.join(" ");
  };
  await runs.run("record", ask("Today is 2026-01-02", "Born 1815-12-10", "Born 1906-12-09"));
  const { result, log } = await runs.run(
    "replay",
    ask("Today is 2027-03-04", "Born 1906-12-09", "Born 1815-12-10"),
    { flags: DATE_FLAGS },
  );
  assert.equal(result, "1 3 2");
  const [first, second] = runs.pathsWith("Born");
  assert.ok(log.includes(`${first} and ${second} differ only in text of --proxy-ignore-text`), log);

  const replaced = await runs.run("rerecord", ask("Today is 2028-05-06", "Born 1906-12-09"), {
    flags: DATE_FLAGS,
  });
  assert.equal(replaced.result, "4 5");
  const all = ask("Today is 2028-05-06", "Born 1815-12-10", "Born 1906-12-09");
  const after = await runs.run("replay", all);
  assert.deepEqual([after.result, runs.paths().length], ["4 2 5", 3]);
});

Deno.test("a pattern that matches too much, or nothing, is reported", async () => {
  await using runs = await RecordingRuns.start();
  const { log } = await runs.run("record", async (proxy) => {
    for (const prompt of ["Today is 2026-01-02", "Today is 2026-01-02"]) {
      await proxy.post(CHAT, chat(prompt));
    }
    for (const prompt of ["Sales on 2024-01-01", "Sales on 2025-06-30"]) {
      await proxy.post(CHAT, chat(prompt));
    }
  }, { flags: [...DATE_FLAGS, "--proxy-ignore-text", "/run-[0-9]+/"] });
  assert.deepEqual(log.split("stopping")[1].match(/--proxy-ignore-text .*?(?:: |$)/gm), [
    "--proxy-ignore-text /run-[0-9]+/ matched no text of any request",
    `--proxy-ignore-text made different requests of this run equal, as for ${
      runs.pathsWith("Sales")
    }: `,
  ]);
});

Deno.test("--proxy-ignore-text does not apply to the cache", async () => {
  await using setup = await startProxy({ flags: DATE_FLAGS });
  for (const date of ["2026-01-02", "2027-03-04"]) await setup.proxy.post(CHAT, chat(date));
  assert.equal(setup.model.callCount, 2);
});
