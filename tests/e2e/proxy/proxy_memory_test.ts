// suite: long, alone
// The model proxy's rows of the memory envelope: its term in the manual's formula holds, and is returned.
import assert from "node:assert/strict";
import { needsLinux } from "../../support/needs.ts";
import { until } from "../../support/polling.ts";
import { EVENT_HEADERS, sendJson } from "../../support/proxy/mock_model.ts";
import { answerEvents, embeddingAnswer, wholeAnswer } from "../../support/proxy/model_answers.ts";
import {
  CHAT,
  chat,
  EMBEDDINGS,
  NO_AUDITS,
  received,
  startProxy,
} from "../../support/proxy/proxy_client.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { anonymousPeakMib, resetPeak, statusMib } from "../../support/servers/process_memory.ts";

const MIB = 2 ** 20, MAXMEMORY_MIB = 64, WORKERS = 2;
/** The formula without B and O, which these loads do not use. */
const BOUND_MIB = 128 + 1.5 * MAXMEMORY_MIB + WORKERS * 64 + 768;
const EVENTS = answerEvents("chat/completions", "id", ["a"]);
const times = <Item>(count: number, item: (index: number) => Item) =>
  Array.from({ length: count }, (_, index) => item(index));

Deno.test(
  "the proxy stays within its term of the memory formula",
  needsLinux("/proc"),
  async (t) => {
    await using setup = await startProxy({
      workers: WORKERS,
      flags: [...NO_AUDITS, "--maxmemory", `${MAXMEMORY_MIB}mb`],
    });
    const { model, proxy, server } = setup;
    const loads: Record<string, () => Promise<void>> = {
      async "1,000 open streams"() {
        model.behave = ({ response }) => response.writeHead(200, EVENT_HEADERS).write(EVENTS[0]);
        const streams: Response[] = [];
        while (streams.length < 1000) {
          const prompts = times(50, (i) => `${streams.length + i}`);
          streams.push(
            ...await Promise.all(
              prompts.map((each) => proxy.open(CHAT, chat(each, { stream: true }))),
            ),
          );
        }
        for (const { response } of model.calls) response.end(EVENTS.slice(1).join(""));
        for (const stream of streams) assert.equal(await stream.text(), EVENTS.join(""));
      },
      async "the largest requests"() {
        model.recordsCalls = false;
        // The proxy does not parse nested values, and the invalid one spares the mock that work.
        const nested = `{"temperature":0,"messages":[?,${"[],".repeat(10 * MIB)}[]]`;
        model.behave = (call) => sendJson(call, {});
        const answers = await Promise.all(
          times(12, (i) => proxy.post(CHAT, `${nested},"seed":${i}}`)),
        );
        for (const { status } of answers) assert.equal(status, 200);
        model.recordsCalls = true;
      },
      async "the largest answers, to clients that do not read"() {
        const answer = JSON.stringify(
          wholeAnswer("chat/completions", "id", ["x".repeat(30 * MIB)]),
        );
        const bytes = new TextEncoder().encode(answer);
        model.behave = ({ response }) => response.end(bytes);
        const opened = await Promise.all(times(20, (i) => proxy.open(CHAT, chat(`${i % 16}`))));
        for (const response of opened) await response.body!.cancel();
      },
      async "slow followers of a long stream"() {
        model.behave = ({ response }) => response.writeHead(200, EVENT_HEADERS).write(EVENTS[0]);
        const request = chat("long", { stream: true }), comment = `: ${"x".repeat(MIB)}\n\n`;
        const [first, ...stalled] = await Promise.all(times(100, () => proxy.open(CHAT, request)));
        const reading = received(first), { response } = model.calls[0];
        for (let i = 0; i < 100; i++) await new Promise((done) => response.write(comment, done));
        response.end();
        assert.equal((await reading).isCut, false);
        await Promise.allSettled(stalled.map(({ body }) => body!.cancel()));
      },
      async "a short batch whose answer has 500 MB"() {
        const response = await proxy.open(EMBEDDINGS, {
          input: times(60_000, () => "a"),
          dimensions: 1000,
        });
        assert.ok(Number(response.headers.get("content-length")) > 5e8);
        await response.body!.cancel();
      },
    };
    const emptyMib = statusMib(server, "RssAnon");
    for (const [name, load] of Object.entries(loads)) {
      await t.step(name, async () => {
        model.reset();
        resetPeak(server);
        await load();
        const peakMib = Math.ceil(statusMib(server, "VmHWM"));
        console.log(`${name}: ${peakMib} of ${BOUND_MIB} MiB`);
        assert.ok(peakMib <= BOUND_MIB, `${peakMib} MiB`);
        await proxy.untilIdle();
      });
    }
    await proxy.command("FLUSHALL");
    const look = () => statusMib(server, "RssAnon");
    const endMib = await until(
      "RSS falls back",
      look,
      (now) => now < emptyMib + WORKERS * 128,
      120_000,
    );
    console.log(
      `anonymous memory: ${emptyMib.toFixed(0)} MiB at first, ${endMib.toFixed(0)} at the end`,
    );
  },
);

Deno.test("slow readers that hold more than the proxy's buffers cause no model call", async () => {
  await using setup = await startProxy({
    workers: 1,
    flags: [...NO_AUDITS, "--memory-limit", "4gb"],
  });
  const { model, proxy } = setup, short = await proxy.post(CHAT, chat("short"));
  model.behave = (call) =>
    sendJson(call, wholeAnswer("chat/completions", "id", ["x".repeat(30 * MIB)]));
  await proxy.post(CHAT, chat("long"));
  model.reset();
  const stalled = await Promise.all(times(9, () => proxy.open(CHAT, chat("long"))));
  const { cache, text } = await proxy.post(CHAT, chat("short"));
  assert.deepEqual([cache, text, model.calls.length], ["hit", short.text, 0]);
  assert.equal((await proxy.post(CHAT, chat("long"))).cache, "hit");
  assert.equal((await proxy.post(CHAT, chat("new"))).cache, "fwd=miss; stored");
  for (const response of stalled) assert.ok((await response.bytes()).length > 30 * MIB);
  await proxy.untilIdle();
});

Deno.test("hits are served while running calls fill the proxy's buffers", async () => {
  await using setup = await startProxy({
    workers: 1,
    flags: [...NO_AUDITS, "--memory-limit", "256mb"],
  });
  const { model, proxy } = setup;
  await proxy.post(CHAT, chat("short"));
  model.behave = (call) => sendJson(call, wholeAnswer("chat/completions", "id", ["x".repeat(MIB)]));
  await proxy.post(CHAT, chat("long"));
  model.behave = ({ response }) =>
    response.writeHead(200, { "content-length": 30 * MIB }).write(" ");
  const running = await proxy.open(CHAT, chat("running"));
  const { response } = model.calls.at(-1)!;
  model.reset();
  for (const prompt of ["short", "long"]) {
    assert.equal((await proxy.post(CHAT, chat(prompt))).cache, "hit");
  }
  for (const [prompt, control] of [["new", ""], ["short", "no-cache"]]) {
    const { cache } = await proxy.post(CHAT, chat(prompt), { "cache-control": control });
    assert.equal(cache, "fwd=bypass; detail=memory", prompt);
  }
  response.destroy();
  await received(running);
  await proxy.untilIdle();
});

Deno.test("bulk embedding fits a small container, and is cached", needsLinux("/proc"), async () => {
  using data = new DataDirectory();
  const flags = [...data.flags("interval"), "--memory-limit", "256mb", "--maxmemory", "0"];
  await using setup = await startProxy({ workers: 1, flags: [...flags, ...NO_AUDITS] });
  const { model, proxy, server } = setup, embedding = "B".repeat(8192);
  const answer = JSON.stringify({ data: times(1000, (index) => ({ index, embedding })) });
  model.behave = ({ response }) => response.end(answer);
  const embed = async (batch: number) => {
    const input = times(1000, (i) => `${batch} ${i}`);
    const { cache, text } = await proxy.post(EMBEDDINGS, { input, encoding_format: "base64" });
    assert.equal(text.trim().length, answer.length);
    return cache;
  };
  for (let round = 0; round < 4; round++) {
    await Promise.all(times(16, (i) => embed(round * 16 + i)));
  }
  await proxy.untilIdle();
  assert.deepEqual([await embed(-1), await embed(-1)], ["fwd=miss; stored", "hit"]);
  const peakMib = anonymousPeakMib(server);
  console.log(`${peakMib.toFixed(0)} MiB`);
  assert.ok(peakMib < 256 * 15 / 16, `${peakMib} MiB`);
});

Deno.test("concurrent batches beyond a small container's buffers send only new inputs", async () => {
  await using setup = await startProxy({
    workers: 1,
    flags: [...NO_AUDITS, "--memory-limit", "256mb", "--maxmemory", "128mb"],
  });
  const { model, proxy } = setup, fields = { dimensions: 1536, encoding_format: "base64" };
  const embedAll = (version: number) =>
    Promise.all(times(8, async (batch) => {
      const input = times(
        600,
        (i) => `${batch} ${i} ${i % 10 === 0 ? version : 0} ${"x".repeat(500)}`,
      );
      const { text } = await proxy.post(EMBEDDINGS, { input, ...fields });
      return () =>
        assert.deepEqual(JSON.parse(text).data, embeddingAnswer({ input, ...fields }).data);
    }));
  const sentCounts = () => model.calls.map(({ json }) => json.input.length).sort();
  // The answers are ready at once, so that this process is free to read the proxy's.
  model.behave = async (call) => {
    const text = JSON.stringify(embeddingAnswer(call.json));
    await until("all batches call the model", () => model.calls.length >= 8);
    call.response.end(text);
  };
  await embedAll(0);
  assert.equal(await proxy.command("DBSIZE"), 4800);
  model.calls = [];
  for (const check of await embedAll(1)) check();
  assert.deepEqual(sentCounts(), times(8, () => 60));

  // Each half of this batch fits the buffers, but not both.
  model.reset();
  const input = times(1800, (i) => `large ${i}`);
  await proxy.post(EMBEDDINGS, { input: input.slice(900), ...fields });
  const { cache } = await proxy.post(EMBEDDINGS, { input, ...fields });
  assert.deepEqual([model.calls.length, cache.split(";")[0]], [2, "fwd=partial"]);
  await proxy.untilIdle();
});
