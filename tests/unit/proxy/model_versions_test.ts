// suite: long
// A changed model retires its answers, on a simulated clock.
import assert from "node:assert/strict";
import { decodeAnswer, encodeEntry } from "../../../src/proxy/store/cache_entry.ts";
import { checksumOf, namedVersion } from "../../../src/proxy/versions/named_version.ts";
import { Scopes } from "../../../src/proxy/versions/scopes.ts";
import { VERSION_TEXT_BYTES, VERSIONS_KEY } from "../../../src/process/shared_versions.ts";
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
  const changes = [
    ["create", 2, "miss 2"],
    ["pull", 3, "miss 3"],
    ["delete", 0, "miss"],
    ["copy", 1, "hit 1"],
  ] as const;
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

Deno.test("an entry without a name hits until a change is seen", async () => {
  for (const isOllama of [false, true]) {
    using s = new VersionSimulation(CHAT);
    s.model.namesVersion = !isOllama;
    await s.expect("a", "miss 1");
    for (const [key, value] of s.store.values) {
      const entry = decodeAnswer(value.slice())!;
      delete entry.description.named;
      s.store.values.set(key, encodeEntry(entry));
    }
    s.restart(...isOllama ? ["--proxy-ollama"] : []);
    await s.expect("a", "hit 1");
    s.model.weights = 2;
    await s.wait(isOllama ? 5 : 61);
    await s.expect("a", "miss 2");
  }
});

Deno.test("a version that 0.10.0 has learned stays in the keys, and its suspended entries miss", async () => {
  using s = new VersionSimulation(EMBEDDINGS);
  s.model.namesVersion = true;
  await s.expect("old", "miss 1");
  const [first, second] = ["m-1", "m-2"].map(checksumOf);
  const nowMs = Date.now();
  s.file = JSON.stringify([{
    id: new Scopes().of(`${s.url}${EMBEDDINGS}`, "", "m", []).id,
    savedAtMs: nowMs,
    upstream: s.url,
    model: "m",
    version: "m-2",
    source: "answers",
    changedAtMs: nowMs,
    expiresAtMs: nowMs + 31 * 86_400_000,
    first: `${first}`,
    labels: { current: [[second, nowMs, 0]], suspended: [[first, nowMs]], former: [] },
  }]);
  s.restart();
  s.model.weights = 2;
  await s.expect("old", "error", REPLAY);
  await s.expect("a b", "miss 2 2");
  for (let month = 0; month < 3; month++) {
    await s.skip(20 * 24);
    await s.expect("a b", "partial 2 2");
    await s.wait(1);
    s.restart();
  }
  assert.match(s.file, /"version":"m-2"/);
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

Deno.test("a declaration outlasts a refused, lost or corrupt key, and waits for an unreadable one", async () => {
  using s = new VersionSimulation(CHAT);
  await s.expect("a", "miss 1");
  s.store.isFull = true;
  assert.equal(await s.declare("2"), null);
  for (const text of [null, "x", '[null,{"id":1}]', "{}"]) {
    if (text !== null) s.store.values.set(VERSIONS_KEY, encoder.encode(text));
    s.restart();
    await s.expect("a", "error", REPLAY);
  }
  s.restart();
  s.store.isDown = (key) => key === VERSIONS_KEY;
  await s.expect("a", "bypass 1");
});

Deno.test("a declaration that the disk refuses applies at once, and is saved later", async () => {
  using s = new VersionSimulation(CHAT);
  await s.expect("a", "miss 1");
  s.isDiskFull = true;
  assert.match((await s.declare("2"))!, /^TRYAGAIN/);
  await s.expect("a", "error", REPLAY);
  s.isDiskFull = false;
  await s.wait(1);
  s.store.values.delete(VERSIONS_KEY);
  s.restart();
  await s.expect("a", "error", REPLAY);
});

Deno.test("records that do not fit cause one warning, and leave the others", async () => {
  using s = new VersionSimulation(CHAT);
  await s.expect("a", "miss 1");
  await s.declare("2");
  const record = { ...JSON.parse(s.file)[0], id: "other", model: "" };
  record.model = "m".repeat(VERSION_TEXT_BYTES - JSON.stringify([record]).length);
  for (let i = 0; i < 3; i++) {
    s.store.values.set(VERSIONS_KEY, encoder.encode(JSON.stringify([record])));
    await s.wait(1);
  }
  assert.equal(s.log.filter((line) => line.includes("no memory for more")).length, 1);
  await s.expect("a", "error", REPLAY);
});

Deno.test("a key without a file is taken over at startup, before any request", async () => {
  using s = new VersionSimulation(CHAT);
  await s.declare("2");
  await s.expect("a", "miss 1");
  s.file = "";
  s.restart();
  await s.clock.advance();
  assert.match(s.file, /"version":"2"/);
});

Deno.test("a flushed store stays empty until an answer is stored, and a hit restores the key", async () => {
  using s = new VersionSimulation(NATIVE, OLLAMA, "--proxy-model-version", "1");
  await s.expect("a", "miss 1");
  s.store.flush();
  await s.wait(5);
  s.restart();
  await s.wait(5);
  assert.equal(s.store.values.size, 0);
  for (const outcome of ["miss 1", "hit 1"]) {
    await s.expect("a", outcome);
    assert.match(new TextDecoder().decode(s.store.values.get(VERSIONS_KEY)), /"source":"flag"/);
    s.store.values.delete(VERSIONS_KEY);
    await s.wait(2);
  }
});

Deno.test("an equal digest hits across restarts of both servers, deletions and rollbacks", async () => {
  using s = new VersionSimulation(NATIVE);
  await s.expect("a", "miss 1");
  await s.wait(3);
  s.restart();
  s.model.weights = 0;
  await s.expect("a", "hit 1");
  for (let round = 0; round < 70; round++) {
    await s.post({ weights: 1 }, {}, "/api/pull");
    await s.expect("a", "hit 1");
    await s.post({ model: "m", weights: 0 }, {}, "/api/delete");
    await s.expect("a", "miss");
  }
  await s.post({ weights: 1 }, {}, "/api/pull");
  await s.expect("b", "miss 1");
  await s.wait(3);
  for (const [weights, outcome] of [[2, "miss 2 2"], [1, "hit 1 1"], [2, "hit 2 2"]] as const) {
    s.restart();
    s.model.weights = weights;
    await s.expect("a b", outcome);
    await s.wait(3);
  }
});

Deno.test("a deleted model does not hit, even if Ollama's list hangs", async () => {
  using s = new VersionSimulation(NATIVE);
  await s.expect("a", "miss 1");
  s.listDelayMs = 1e9;
  await s.post({ model: "M:latest", weights: 0 }, {}, "/api/delete");
  await s.expect("a", "miss");
});

Deno.test("a swap is known in 5 s with a slow list, any spelling and several rows", async () => {
  for (const name of ["m", "m:local", "m:latest:local"]) {
    using s = new VersionSimulation(NATIVE);
    s.listDelayMs = 1000;
    s.model.rows = () => {
      const rows = [{ name: "m:latest", digest: `${s.model.weights}` }, { name: "M", digest: "x" }];
      return s.model.pollCount % 2 === 0 ? rows : rows.toReversed();
    };
    for (const weights of [1, 2, 3]) {
      s.model.weights = weights;
      await s.wait(5);
      await s.expect("a", `miss ${weights}`, {}, name);
      for (let i = 0; i < 3; i++) {
        await s.wait(5);
        await s.expect("a", `hit ${weights}`, {}, name);
      }
    }
  }
});

Deno.test("a batch that is running when a change is declared gets no cached output", async () => {
  using s = new VersionSimulation(EMBEDDINGS, undefined, "--proxy-audit-share", "0");
  await s.expect("a", "miss 1");
  s.model.weights = 2;
  s.delayMs = 500;
  const running = s.start(versionedRequest("a b"));
  await s.clock.advance(10);
  await s.declare("2");
  await s.wait(2);
  assert.equal(await running, "partial 2 2");
});

Deno.test("the tolerance of checks is 3 % unless it is set", async () => {
  // Above the default tolerance, two further calls show that the difference is no noise.
  const cases = [[1.029, [], 2], [1.031, [], 5], [1.01, ["0.5"], 3], [1.09, ["10%"], 2]] as const;
  for (const [scale, given, calls] of cases) {
    const flags = given.flatMap((percent) => ["--proxy-vector-tolerance", percent]);
    using s = new VersionSimulation(EMBEDDINGS, "http://model.invalid", ...flags);
    await s.expect("a b", "miss 1 1");
    await s.skip(25);
    s.model.vectorOf = () => [scale, 0.5 * scale];
    await s.post(versionedRequest("a b"));
    assert.equal(s.model.calls.length, calls, `${scale}`);
  }
  for (const percent of ["-1", "101", "x"]) {
    assert.throws(
      () =>
        new VersionSimulation(
          EMBEDDINGS,
          "http://a.invalid",
          `--proxy-vector-tolerance=${percent}`,
        ),
      /percentage from 0 to 100/,
    );
  }
});

Deno.test("a lookup that is running when a change is declared does not hit", async () => {
  using s = new VersionSimulation(CHAT);
  await s.expect("a", "miss 1");
  s.store.delayMs = () => 100;
  const running = s.start(versionedRequest("a"));
  await s.clock.advance(10);
  s.store.delayMs = () => 0;
  s.model.weights = 2;
  await s.declare("2");
  await s.wait(1);
  assert.equal(await running, "miss 2");
});

Deno.test("an entry's digest retires it even without the records", async () => {
  using s = new VersionSimulation(NATIVE);
  await s.expect("a", "miss 1");
  s.store.values.delete(VERSIONS_KEY);
  s.file = "";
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

Deno.test("a batch whose cached outputs are of two models sends its new input only once", async () => {
  using s = new VersionSimulation(EMBEDDINGS, undefined, "--proxy-audit-share", "0");
  s.model.namesVersion = true;
  await s.expect("a", "miss 1");
  await s.run(1, 20);
  s.model.weights = 2;
  await s.expect("b", "miss 2");
  s.model.calls.length = 0;
  await s.expect("a b c", "miss 2 2 2");
  assert.deepEqual(s.model.calls, [["a", "b", "c"]]);
});
