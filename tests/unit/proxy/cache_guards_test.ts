// Rare cases in which the proxy must not reuse an answer.
import assert from "node:assert/strict";
import type { Api } from "../../../src/proxy/apis/api.ts";
import { APIS, LISTED, LLAMA_COMPLETION, rowsApi } from "../../../src/proxy/apis/api_table.ts";
import { parseBody } from "../../../src/proxy/content/body_reader.ts";
import { AnswerCheck } from "../../../src/proxy/policy/answer_check.ts";
import { RequestPacer } from "../../../src/proxy/resources/request_pacer.ts";
import { decodeAnswer, decodeOutput, encodeEntry } from "../../../src/proxy/store/cache_entry.ts";
import { withDigest } from "../../../src/proxy/versions/digest_history.ts";
import { SharedVersions, VERSIONS_KEY } from "../../../src/process/shared_versions.ts";
import { AgedCache, BATCH, texts } from "../../support/proxy/simulation/aged_cache.ts";
import { VersionSimulation } from "../../support/proxy/simulation/version_simulation.ts";

const CHAT = "/v1/chat/completions";
const encoder = new TextEncoder();

Deno.test("a JSON scalar is no complete answer of an API with outputs", () => {
  for (const api of APIS.filter(({ outputs }) => outputs !== undefined)) {
    for (const body of ["null", '"overloaded"', "503"]) {
      const check = new AnswerCheck(api, "application/json");
      assert.equal(check.isBodyComplete(encoder.encode(body)), false, `${api.name}: ${body}`);
    }
  }
});

Deno.test("an answer with an unknown finish reason is not stored, and the log says so once", async () => {
  using s = new VersionSimulation(CHAT);
  s.onAnswer = (answer) =>
    Object.assign((answer as { choices: object[] }).choices[0], { finish_reason: "tired" });
  await s.expect("a", "miss 1");
  await s.expect("a", "miss 1");
  assert.equal(s.log.filter((line) => line.includes('the reason "tired"')).length, 1);
});

Deno.test("a shutdown saves a declared version that the disk had refused", async () => {
  using s = new VersionSimulation(CHAT);
  await s.expect("a", "miss 1");
  s.isDiskFull = true;
  s.model.weights = 2;
  assert.match((await s.declare("2"))!, /^TRYAGAIN/);
  s.isDiskFull = false;
  await s.stop();
  s.store.values.delete(VERSIONS_KEY);
  s.restart();
  await s.expect("a", "miss 2");
});

Deno.test("the ID of a tensor request stays in the key of its rows", async () => {
  const path = "/v2/models/m/infer";
  const body = encoder.encode('{"id":"7","inputs":[{"name":"x","shape":[1]}]}');
  const omittedId = async (api: Api): Promise<unknown> => {
    const route = {
      target: { url: `http://model.invalid${path}`, headers: [] },
      endpoints: [{ api }],
    };
    const pacer = new RequestPacer({ wait: () => Promise.resolve() });
    return (await parseBody(route as never, body, [], pacer)).content?.requestId;
  };
  assert.equal(await omittedId(LISTED), "7");
  assert.equal(await omittedId(rowsApi({ path, inputs: "inputs", outputs: "outputs" })), undefined);
});

Deno.test("a slow list of digests does not undo a swap that another worker has seen", async () => {
  using s = new VersionSimulation("/api/embed");
  await s.expect("a", "miss 1");
  await s.wait(9);
  s.listDelayMs = 1000;
  const polling = s.start(s.requestFor("b"));
  await s.clock.advance(100);
  s.listDelayMs = 0;
  s.model.weights = 2;
  const shared = new SharedVersions(s.engine.services.metrics.memory.versions.text);
  const old = shared.byId.values().find(({ version }) => version === "1")!;
  shared.merge([{ ...withDigest(old, "2", Date.now() - 100), savedAtMs: Date.now() }]);
  await s.clock.advance(1500);
  assert.equal(await polling, "miss 2");
  await s.expect("a", "miss 2");
});

Deno.test("a stream of llama.cpp does not end with the first of several prompts", () => {
  const check = new AnswerCheck(LLAMA_COMPLETION, "text/event-stream");
  for (const index of [0, 1]) {
    assert.equal(check.hasLastEvent, false);
    const event = { index, content: "a", stop: true, stop_type: "eos" };
    check.feed(encoder.encode(`data: ${JSON.stringify(event)}\n\n`));
  }
  assert.ok(check.isStreamComplete());
});

Deno.test("hits on an earlier release's entries suffice to notice a swap in Ollama", async () => {
  using s = new VersionSimulation(CHAT);
  s.model.fingerprint = () => "fp_ollama";
  await s.expect("a", "miss 1");
  await s.wait(5);
  s.file = "";
  s.store.values.delete(VERSIONS_KEY);
  for (const [key, value] of s.store.values) {
    const entry = decodeAnswer(value.slice())!;
    delete entry.description.digest;
    delete entry.description.named;
    s.store.values.set(key, encodeEntry(entry));
  }
  s.restart();
  await s.expect("a", "hit 1");
  await s.wait(5);
  s.model.weights = 2;
  await s.wait(5);
  await s.expect("a", "miss 2");
});

Deno.test("a version is not declared while the stored ones cannot be read", async () => {
  using s = new VersionSimulation(CHAT);
  await s.expect("a", "miss 1");
  s.store.isDown = (key) => key === VERSIONS_KEY;
  s.restart();
  assert.match((await s.declare("2"))!, /^TRYAGAIN the stored model versions cannot be read/);
});

Deno.test("a deletion that Ollama refuses retires no answer", async () => {
  using s = new VersionSimulation("/api/embed");
  await s.expect("a", "miss 1");
  s.model.password = "secret";
  await s.post({ model: "m" }, {}, "/api/delete");
  await s.expect("a", "hit 1");
});

Deno.test("a value that another client has overwritten is computed again", async () => {
  for (const path of [CHAT, "/v1/embeddings"]) {
    using s = new VersionSimulation(path);
    await s.expect("a", "miss 1");
    for (const value of s.store.values.values()) value[0] = 0;
    s.model.weights = 2;
    assert.match(await s.post(s.requestFor("a")), /^(?:miss|bypass) 2$/);
  }
});

Deno.test("another body on a listed path counts as a new request", async () => {
  using s = new VersionSimulation("/own", undefined, "--proxy-cache-path", "/own");
  for (const row of [1, 2]) await s.post({ row });
  assert.match(await s.info(), /reason="new",count=2/);
});

Deno.test("a row whose index an earlier release did not check is computed again", async () => {
  using s = new VersionSimulation("/rows", undefined, "--proxy-cache-rows", "/rows x=y");
  s.answerWith(() => ({ y: [{ index: 7 }] }));
  await s.post({ x: [1] });
  for (const [key, value] of s.store.values) {
    const entry = structuredClone(decodeOutput(value.slice())!);
    delete entry.description.isIndexChecked;
    s.store.values.set(key, encodeEntry(entry));
  }
  assert.deepEqual([await s.post({ x: [1] }), await s.post({ x: [1] })], ["miss", "hit"]);
});

Deno.test("a classifier's first answer is not stored if the version has changed meanwhile", async () => {
  using s = new VersionSimulation("/classify");
  s.answerWith(() => ({ model: "m", data: [[{ label: "a", score: 1 }]] }));
  s.delayMs = 3000;
  const pending = s.start({ input: ["a"] });
  await s.wait(1);
  await Promise.all([s.declare("2"), pending, s.wait(3)]);
  assert.deepEqual([...s.store.values.keys()].filter((key) => key !== VERSIONS_KEY), []);
});

Deno.test("the model's error reaches a batch whose check has put its other vectors in doubt", async () => {
  using s = await AgedCache.start(BATCH, 5);
  s.model.weights = 9;
  s.onAnswer = () => Object.assign(s.model, { status: 429 });
  await s.expect(texts(0, 5).join(" "), "429");
});

Deno.test("saved model versions are not written again by requests that change none", async () => {
  using s = new VersionSimulation("/api/embed");
  await s.expect("a", "miss 1");
  await s.post({}, {}, "/v2/repository/models/other/load");
  await s.expect("a", "hit 1");
  await s.wait(10);
  s.file = "untouched";
  s.store.onWrite = () => assert.fail("a key was written");
  for (let i = 0; i < 3; i++) {
    await s.expect("a", "hit 1");
    await s.wait(5);
  }
  assert.equal(s.file, "untouched");
  assert.doesNotMatch(s.log.join(), /cannot/);
});

Deno.test("a server that only imitates Ollama is not polled for every answer", async () => {
  using s = new VersionSimulation("/api/embed");
  const requests = s.answerWith(() => ({ embeddings: [[1, 0.5]] }));
  for (let i = 0; i < 10; i++) {
    await s.expect(`${i}`, "miss 1");
    await s.wait(2);
  }
  assert.equal(requests.filter(({ input }) => input === undefined).length, 1);
});

Deno.test("a miss does not wait for Ollama's list if its model is known", async () => {
  using s = new VersionSimulation("/api/embed");
  await s.expect("first", "miss 1");
  const { pollCount } = s.model;
  await s.run(1, 5);
  assert.equal(s.model.pollCount, pollCount);
});

Deno.test("a swap is noticed although the record of the checks cannot be stored", async () => {
  using s = await AgedCache.start(BATCH, 2);
  s.store.isDown = (key) => key.endsWith(":checks");
  const write = s.store.write.bind(s.store);
  s.store.write = (leases, entries) => {
    assert.ok(leases.every(({ token }) => token > 0), "a write needs a lease");
    return write(leases, entries);
  };
  s.model.weights = 9;
  await s.expect(texts(0, 2).join(" "), "miss 9 9");
});
