// suite: long
// A changed model retires its answers, on a simulated clock.
import assert from "node:assert/strict";
import { decodeAnswer, encodeEntry } from "../../../src/proxy/cache_entry.ts";
import { namedVersion } from "../../../src/proxy/versions/named_version.ts";
import { VERSIONS_KEY } from "../../../src/proxy/versions/version_records.ts";
import { VersionSimulation } from "../../support/proxy/simulation/version_simulation.ts";
import { versionedRequest } from "../../support/proxy/versioned_model.ts";

const NATIVE = "/api/embed", CHAT = "/v1/chat/completions", EMBEDDINGS = "/v1/embeddings";
const OLLAMA = "http://model.invalid:11434", REPLAY = { "cache-control": "only-if-cached" };
const encoder = new TextEncoder();

Deno.test("a streamed change through the proxy retires that model's answers at once", async () => {
  using s = new VersionSimulation(NATIVE);
  const names = ["m", "M:latest", "library/m"];
  await s.expect("a", "miss 1", {}, "other:1b");
  for (const name of names) await s.expect("a", "miss 1", {}, name);
  const changes = [["create", 2, "miss 2"], ["pull", 3, "miss 3"], ["delete", 0, "miss"], [
    "copy",
    1,
    "hit 1",
  ]] as const;
  for (const [verb, weights, outcome] of changes) {
    await s.post({ weights }, {}, `/api/${verb}`);
    for (const name of names) await s.expect("a", outcome, {}, name);
    await s.expect("a", "hit 1", {}, "other:1b");
  }
  assert.equal(s.log.filter((line) => line.includes("Ollama's list")).length, 4);
});

Deno.test("each sign of Ollama makes a direct swap known, also after a restart", async () => {
  const setups: ConstructorParameters<typeof VersionSimulation>[] = [
    [NATIVE],
    [CHAT],
    ["/embeddings", `${OLLAMA}/v1`],
    [EMBEDDINGS, "http://model.invalid", "--proxy-ollama"],
  ];
  for (const setup of setups) {
    using s = new VersionSimulation(...setup);
    s.model.fingerprint = () => "fp_ollama";
    await s.expect("a", "miss 1");
    s.model.weights = 2;
    await s.wait(5);
    await s.expect("a", "miss 2");
    s.restart();
    await s.expect("a", "hit 2");
    s.restart();
    s.model.weights = 3;
    await s.expect("a", "miss 3");
  }
});

Deno.test("a steady server is not polled, and costs no key or store operation", async () => {
  using s = new VersionSimulation(CHAT);
  s.model.namesVersion = true;
  await s.expect("a", "miss 1");
  await s.run(1, 45);
  s.store.operations.length = 0;
  await s.wait(6);
  await s.expect("a", "hit 1");
  assert.deepEqual([s.model.pollCount, s.store.values.size, s.store.operations], [0, 46, ["read"]]);
});

Deno.test("hits go on while Ollama hangs, and replays do not reach it", async () => {
  using s = new VersionSimulation(NATIVE);
  await s.expect("a", "miss 1");
  await s.post({ weights: 2 }, {}, "/api/create");
  await s.expect("a", "miss 2");
  s.restart();
  s.delayMs = 1e9;
  s.model.pollCount = 0;
  await s.expect("a", "hit 2", REPLAY);
  assert.equal(s.model.pollCount, 0);
  await s.expect("a", "hit 2");
  await s.wait(20);
  assert.equal(await s.start(versionedRequest("a")), "hit 2");
  s.delayMs = 0;
  s.model.weights = 3;
  await s.wait(5);
  await s.expect("a", "miss 3");
});

Deno.test("a rollback does not revive answers from before the swap was noticed", async () => {
  using s = new VersionSimulation(NATIVE);
  await s.expect("a", "miss 1");
  await s.wait(1);
  s.model.weights = 2;
  await s.expect("b", "miss 2");
  await s.wait(5);
  s.model.weights = 1;
  await s.wait(5);
  await s.expect("a b", "partial 1 1");
});

Deno.test("a client with a wrong password does not hide a swap from others", async () => {
  using s = new VersionSimulation(NATIVE, OLLAMA);
  for (const weights of [1, 2]) {
    Object.assign(s.model, { weights, password: "right" });
    await s.expect("a", "miss", { authorization: "wrong" });
    await s.expect("a", `miss ${weights}`, { authorization: "right" });
    s.restart();
  }
});

Deno.test("a call that spans a change is neither joined nor stored", async () => {
  for (const path of [CHAT, EMBEDDINGS]) {
    using s = new VersionSimulation(path, OLLAMA);
    await s.run(1, 1);
    s.delayMs = 1500;
    const early = s.start(versionedRequest("a"));
    await s.clock.advance(10);
    s.delayMs = 0;
    await s.post({ weights: 2 }, {}, "/api/create");
    await s.expect("a", "miss 2");
    await s.post({ weights: 1 }, {}, "/api/create");
    await s.wait(2);
    assert.equal(await early, "miss 1");
    await s.expect("a", "miss 1");
  }
});

Deno.test("20 consecutive answers retire only that client's other versions", async () => {
  for (const path of [CHAT, EMBEDDINGS]) {
    using s = new VersionSimulation(path);
    const other = { authorization: "other" };
    s.model.namesVersion = true;
    for (const headers of [{}, other]) await s.expect("a", "miss 1", headers);
    await s.run(2, 19);
    await s.run(1, 1);
    await s.run(2, 19);
    await s.expect("a", "hit 1");
    await s.expect("early", "miss 2");
    s.restart();
    await s.expect("a", "miss 2");
    await s.expect("early", "hit 2");
    await s.expect("a", "hit 1", other);
    await s.run(1, 20);
    await s.expect("a", "hit 1");
    await s.expect("early", "miss 1");
  }
});

Deno.test("a canary's batch does not replace the main version's outputs", async () => {
  using s = new VersionSimulation(EMBEDDINGS);
  s.model.namesVersion = true;
  await s.expect("a", "miss 1");
  await s.run(1, 20);
  s.model.weights = 2;
  await s.expect("a b", "partial 2 2");
  await s.expect("a", "hit 1");
});

Deno.test("entries without a version hit until a change is seen", async () => {
  for (const isOllama of [false, true]) {
    using s = new VersionSimulation(CHAT);
    s.model.namesVersion = !isOllama;
    await s.expect("a", "miss 1");
    for (const [key, value] of s.store.values) {
      const entry = decodeAnswer(value.slice(), Infinity)!;
      delete entry.description.named;
      s.store.values.set(key, encodeEntry(entry));
    }
    s.restart(...isOllama ? ["--proxy-ollama"] : []);
    await s.run(1, 20);
    await s.expect("a", "hit 1");
    await s.run(2, 20);
    await s.wait(5);
    await s.expect("a", "miss 2");
  }
});

Deno.test("a command outlasts a restart, and a new flag replaces it", async () => {
  using s = new VersionSimulation(CHAT, "http://model.invalid", "--proxy-model-version", "1");
  await s.expect("a", "miss 1");
  s.model.weights = 2;
  assert.equal(await s.declare("2"), null);
  await s.expect("a", "miss 2");
  s.model.weights = 3;
  for (const [flag, outcome] of [["1", "hit 2"], ["3", "miss 3"], ["1", "hit 1"]]) {
    s.restart("--proxy-model-version", flag);
    await s.expect("a", outcome);
  }
  for (const flag of ["/other=1", "1,2", "="]) {
    assert.throws(() => s.restart("--proxy-model-version", flag), /proxy-model-version/);
  }
});

Deno.test("a refused, lost, corrupt or unreadable key revives no entry", async () => {
  using s = new VersionSimulation(CHAT);
  await s.expect("a", "miss 1");
  s.store.isFull = true;
  assert.match((await s.declare("2"))!, /^TRYAGAIN/);
  await s.expect("a", "error", REPLAY);
  s.store.isFull = false;
  for (const text of [null, "x", '[null,{"id":1}]']) {
    if (text === null) s.store.values.delete(VERSIONS_KEY);
    else s.store.values.set(VERSIONS_KEY, encoder.encode(text));
    await s.wait(1);
    s.restart();
    await s.expect("a", "error", REPLAY);
  }
  s.restart();
  s.store.isDown = (key) => key === VERSIONS_KEY;
  await s.expect("a", "bypass 1");
});

Deno.test("an entry's digest retires it even without the records", async () => {
  using s = new VersionSimulation(NATIVE);
  await s.expect("a", "miss 1");
  s.store.values.delete(VERSIONS_KEY);
  s.restart();
  s.model.weights = 2;
  await s.expect("a", "miss 2");
});

Deno.test("namedVersion() reads each format, and survives any damage", () => {
  const cases = [
    ['{"input":{"model":"x"},"model_name":"m","model_version":2}', false, "m 2"],
    ['[{"modelVersion":"g"}]', false, "g"],
    [': hi\n\ndata: {"model":""}\n\ndata: {"model":"o"}\r\n', true, "o"],
    ['event: a\ndata: {"message":{"model":"c"}}\n', true, "c"],
    ['{"system_fingerprint":"x"}', false, ""],
  ] as const;
  for (const [text, isStream, named] of cases) {
    const bytes = encoder.encode(text);
    assert.equal(namedVersion(bytes, isStream), named);
    for (const at of bytes.keys()) {
      namedVersion(bytes.subarray(0, at), isStream);
      for (const byte of encoder.encode('"{}[]\\\n\0')) {
        namedVersion(bytes.with(at, byte), isStream);
      }
    }
  }
});
