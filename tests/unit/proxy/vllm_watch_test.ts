// When the proxy asks vLLM for the roots of its models, and what it concludes from them.
import assert from "node:assert/strict";
import { parseRecords } from "../../../src/process/shared_versions.ts";
import { VersionSimulation } from "../../support/proxy/simulation/version_simulation.ts";
import { VLLM_FINGERPRINT, vllmCard } from "../../support/proxy/versioned_model.ts";

const CHAT = "/v1/chat/completions";
const EMBEDDINGS = "/v1/embeddings";
const OFF = ["--proxy-learn-versions", "no"];

function vllm(path: string = CHAT, url?: string): VersionSimulation {
  const s = new VersionSimulation(path, url);
  s.model.fingerprint = () => VLLM_FINGERPRINT;
  return s;
}

/** Restarts the model server with these weights, and waits until the proxy has to know. */
async function serve(s: VersionSimulation, weights: number): Promise<void> {
  await s.wait(2);
  s.model.weights = weights;
  await s.wait(5);
}

Deno.test("a new root retires answers that would all hit, and a root that returns hits", async () => {
  using s = vllm("/chat/completions", "http://model.invalid/v1");
  await s.expect("a", "miss 1");
  for (const [weights, outcome] of [[1, "hit"], [2, "miss"], [1, "hit"], [2, "hit"]] as const) {
    await serve(s, weights);
    await s.expect("a", `${outcome} ${weights}`);
    await s.wait(2);
    s.restart();
  }
  await s.expect("a", "hit 2");
  const line = '"m" at http://model.invalid is now "/step-2", because vLLM lists another root';
  assert.ok(s.log.some((each) => each.includes(line)), `${s.log}`);
  const info = await s.info();
  assert.match(info, /upstream="http:..model.invalid",model="m",version=".step-2",source=root/);
});

Deno.test("answers from before the poll that shows a new root never hit", async () => {
  using s = vllm();
  await s.expect("a", "miss 1");
  await s.wait(1);
  s.model.weights = 2;
  await s.expect("b", "miss 2");
  await serve(s, 1);
  await s.expect("b", "miss 1");
  await s.expect("a", "hit 1");
});

Deno.test("a call that spans a new root is not stored", async () => {
  using s = vllm();
  await s.expect("first", "miss 1");
  s.listDelayMs = 0;
  s.delayMs = 9000;
  const early = s.start(s.requestFor("a"));
  await s.clock.advance(10);
  s.delayMs = 0;
  await serve(s, 2);
  await s.expect("b", "miss 2");
  const { size } = s.store.values;
  await s.wait(5);
  assert.deepEqual([await early, s.store.values.size], ["miss 1", size]);
});

Deno.test("the fingerprint counts at the end of a long answer or stream, but not in a text", async () => {
  const text = `"system_fingerprint":"${VLLM_FINGERPRINT}" `.repeat(1000);
  const whole = (fingerprint: string | null): string =>
    JSON.stringify({ choices: [{ text, finish_reason: "stop" }], system_fingerprint: fingerprint });
  const stream = (fingerprint: string): string =>
    `data: {"choices":[{"text":"a"}],"system_fingerprint":null}\n\n`.repeat(500) +
    `data: ${whole(fingerprint)}\n\ndata: [DONE]\n\n`;
  const cases = [
    ["application/json", whole(VLLM_FINGERPRINT), 1],
    ["text/event-stream", stream(VLLM_FINGERPRINT), 1],
    ["application/json", whole(null), 0],
    ["text/event-stream", stream("fp_vllm-1"), 0],
  ] as const;
  for (const [type, answer, pollCount] of cases) {
    using s = vllm("/v1/completions");
    const requests = s.answerWith(() => answer);
    s.headers = [["content-type", type]];
    await s.expect("a", "miss");
    assert.equal(requests.length - 1, pollCount);
  }
});

Deno.test("vLLM is not polled without requests, even while it fails", async () => {
  for (const status of [200, 0, 503, 404, 401]) {
    using s = vllm();
    await s.expect("a", "miss 1");
    await s.expect("b", "miss 1");
    s.model.status = status;
    await s.wait(2);
    for (const restarts of [false, true]) {
      const { pollCount } = s.model;
      if (restarts) s.restart();
      await s.wait(20);
      await s.expect("a", "hit 1", { "cache-control": "only-if-cached" });
      assert.equal(s.model.pollCount, pollCount);
      await s.expect("a", "hit 1");
      assert.equal(s.model.pollCount, pollCount + 1);
    }
    s.model.status = 200;
    await s.wait(5);
    await s.expect("b", "hit 1");
    await serve(s, 2);
    await s.expect("a", "miss 2");
  }
});

Deno.test("hits go on while vLLM hangs, and the first one after its recovery is checked", async () => {
  using s = vllm();
  await s.expect("a", "miss 1");
  await s.wait(5);
  s.listDelayMs = 1e9;
  await s.expect("a", "hit 1");
  for (let i = 0; i < 5; i++) {
    await s.wait(3);
    assert.equal(await s.start(s.requestFor("a")), "hit 1");
  }
  await s.wait(10);
  const startMs = s.clock.nowMs();
  await s.expect("a", "hit 1");
  assert.ok(s.clock.nowMs() - startMs < 400);
  assert.equal(s.log.filter((line) => line.includes("takes more than")).length, 1);
  s.listDelayMs = 100;
  await serve(s, 2);
  const burst = [s.start(s.requestFor("a")), s.start(s.requestFor("a"))];
  await s.wait(1);
  assert.deepEqual(await Promise.all(burst), ["miss 2", "miss 2"]);
});

Deno.test("a first poll that is rate-limited or times out does not pause the watch", async () => {
  for (const status of [429, 408]) {
    using s = vllm();
    const { cards } = s.model;
    s.model.cards = () => status;
    await s.expect("a", "miss 1");
    s.model.cards = cards;
    await s.wait(5);
    await s.expect("a", "hit 1");
    await serve(s, 2);
    await s.expect("a", "miss 2");
  }
});

Deno.test("a list that takes over 3 s is still read, unless a later one has arrived", async () => {
  using s = vllm();
  s.listDelayMs = 8000;
  await s.expect("a", "miss 1");
  await s.wait(10);
  await serve(s, 2);
  await s.expect("a", "hit 1");
  await s.wait(10);
  await s.expect("a", "miss 2");
  await s.wait(20);
  // This poll's list has the present root, and arrives after that of the next.
  s.listDelayMs = 30_000;
  await s.expect("a", "hit 2");
  s.listDelayMs = 0;
  await serve(s, 3);
  await s.expect("a", "miss 3");
  await s.wait(30);
  await s.expect("a", "hit 3", { "cache-control": "only-if-cached" });
});

Deno.test("the watch ends with a list that is not vLLM's, and keeps the entries", async () => {
  const others = [[{ id: "m", owned_by: "other", root: "x" }], [{ id: "m", owned_by: "vllm" }]];
  for (const cards of [...others, [], 404, 403]) {
    using s = vllm();
    s.model.cards = () => cards;
    for (let i = 0; i < 30; i++) {
      await s.run(1, 1);
      await s.wait(4);
    }
    assert.deepEqual([s.model.pollCount, s.file, s.log.length > 0], [1, "", true]);
  }
  using s = vllm();
  const { cards } = s.model;
  await s.expect("a", "miss 1");
  await serve(s, 2);
  await s.expect("a", "miss 2");
  s.model.cards = () => others[0];
  await s.wait(5);
  await s.expect("a", "hit 2");
  await s.wait(5);
  const { pollCount } = s.model;
  for (const restarts of [false, false, true]) {
    if (restarts) s.restart();
    await s.expect("a", "hit 2");
    await s.wait(5);
  }
  assert.equal(s.model.pollCount, pollCount);
  s.model.cards = cards;
  await s.run(3, 1);
  await s.wait(2);
  await s.expect("a", "miss 3");
});

Deno.test("a router's empty list does not end the watch", async () => {
  using s = vllm();
  const { cards } = s.model;
  await s.expect("a", "miss 1");
  await s.wait(5);
  s.model.cards = () => [];
  await s.expect("a", "hit 1");
  s.model.cards = cards;
  await serve(s, 2);
  await s.expect("a", "miss 2");
});

Deno.test("--proxy-learn-versions no ends the polls of vLLM, but not those of Ollama", async () => {
  using s = vllm();
  await s.expect("a", "miss 1");
  await serve(s, 2);
  await s.expect("a", "miss 2");
  s.restart(...OFF);
  s.model.pollCount = 0;
  await serve(s, 3);
  await s.expect("a", "hit 2");
  await s.run(3, 3);
  await s.wait(5);
  assert.equal(s.model.pollCount, 0);
  s.restart(...OFF, "--proxy-ollama");
  await s.expect("a", "hit 2");
  await serve(s, 1);
  await s.expect("a", "miss 1");
});

Deno.test("vectors neither follow the root nor cause polls", async () => {
  using s = vllm();
  await s.expect("a", "miss 1");
  const embed = (): Promise<string> => s.post(s.requestFor("a"), {}, EMBEDDINGS);
  assert.equal(await embed(), "miss 1");
  await serve(s, 2);
  await s.expect("a", "miss 2");
  await s.wait(5);
  const { pollCount } = s.model;
  assert.equal(await embed(), "hit 1");
  assert.equal(await s.post(s.requestFor("b"), {}, EMBEDDINGS), "miss 2");
  await s.wait(5);
  assert.equal(s.model.pollCount, pollCount);
});

Deno.test("each alias has its exact name, and an adapter has no record", async () => {
  using s = vllm();
  const names = ["Org/M", "alias:latest", ""];
  s.model.cards = () => [
    ...names.slice(0, 2).map((name) => vllmCard(name, s.model.weights)),
    vllmCard("org/m", 1),
    { ...vllmCard("adapter", s.model.weights), parent: names[0] },
  ];
  const recorded = (): string[] =>
    parseRecords(s.file).filter(({ server }) => server).map(({ model }) => model);
  await s.expect("a", "miss 1", {}, "org/m");
  assert.deepEqual(recorded(), ["Org/M", "alias:latest", "org/m"]);
  for (const name of [...names, "adapter"]) await s.expect("a", "miss 1", {}, name);
  await serve(s, 2);
  for (const name of names) await s.expect("a", "miss 2", {}, name);
  for (const name of ["org/m", "adapter"]) await s.expect("a", "hit 1", {}, name);
  await s.wait(1);
  const { pollCount } = s.model;
  await s.expect("b", "miss 2", {}, "adapter");
  assert.equal(s.model.pollCount, pollCount);
});

Deno.test("polls use a client's API key, and a wrong key hides no change", async () => {
  using s = vllm();
  s.model.password = "right";
  for (const weights of [1, 2, 3]) {
    await serve(s, weights);
    await s.expect("a", "miss", { authorization: "wrong" });
    await s.expect("a", `miss ${weights}`, { authorization: "right" });
    if (weights === 2) s.restart();
  }
  assert.doesNotMatch(s.file, /right/);
});

Deno.test("polls offer a credential that is not part of the key, but only to its upstream", async () => {
  const other = "http://other.invalid";
  using s = vllm();
  const flags = ["--proxy", `/other=${other}`, "--proxy-ignore-header", "authorization,x-trace"];
  const headers = { authorization: "secret", "x-trace": "1" };
  s.restart(...flags);
  s.model.password = "secret";
  await s.expect("a", "miss 1", headers);
  await serve(s, 2);
  await s.expect("a", "miss 2", headers);
  const own = s.polls.splice(0).map((poll) => poll.headers.map(([name]) => name).join());
  assert.deepEqual([...new Set(own)], ["user-agent", "authorization,user-agent"]);
  s.model.password = "another";
  await s.post(s.requestFor("a"), { authorization: "another" }, `/other${CHAT}`);
  await s.wait(5);
  assert.ok(s.polls.length > 0 && s.polls.every(({ url }) => url.startsWith(other)));
  assert.doesNotMatch(JSON.stringify([s.polls, s.file, s.log, await s.info()]), /secret/);
});

Deno.test("the list of vLLM's front end in Rust counts", async () => {
  using s = vllm();
  s.model.cards = () => [{ ...vllmCard("m", s.model.weights), owned_by: "vllm-frontend-rs" }];
  await s.expect("a", "miss 1");
  await serve(s, 2);
  await s.expect("a", "miss 2");
});

Deno.test("replicas with different roots cause few lines, and bounded records", async () => {
  for (const [replicaCount, linesMax] of [[2, 4], [1000, 9]]) {
    using s = vllm();
    s.model.cards = () => [vllmCard("m", s.model.pollCount % replicaCount)];
    for (let i = 0; i < 200; i++) {
      await s.post(s.requestFor("a"));
      await s.wait(4);
    }
    const lines = s.log.filter((line) => line.includes("root"));
    assert.equal(lines.length, linesMax);
    assert.match(lines.at(-1)!, /keeps changing/);
    assert.ok(s.file.length < 5000, s.file);
  }
});

Deno.test("a list with ever new names has a bounded number of records", async () => {
  using s = vllm();
  s.model.cards = () =>
    Array.from({ length: 400 }, (_, i) => vllmCard(`${s.model.pollCount}-${i}`, 1));
  for (let i = 0; i < 4; i++) {
    await s.run(1, 1);
    await s.wait(2);
  }
  assert.equal(parseRecords(s.file).filter(({ server }) => server).length, 1024);
});
