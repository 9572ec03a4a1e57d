// When the proxy asks Ollama for its digests, and what it concludes from them.
import assert from "node:assert/strict";
import { SharedVersions, VERSIONS_KEY } from "../../../src/process/shared_versions.ts";
import { decodeAnswer, encodeEntry } from "../../../src/proxy/store/cache_entry.ts";
import { withDigest } from "../../../src/proxy/versions/digest_history.ts";
import { VersionSimulation } from "../../support/proxy/simulation/version_simulation.ts";

const CHAT = "/v1/chat/completions";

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

Deno.test("a deletion that Ollama refuses retires no answer", async () => {
  using s = new VersionSimulation("/api/embed");
  await s.expect("a", "miss 1");
  s.model.password = "secret";
  await s.post({ model: "m" }, {}, "/api/delete");
  s.model.password = null;
  await s.expect("b", "miss 1");
  await s.expect("a", "hit 1");
});

Deno.test("Ollama's polls offer a credential that is not part of the key", async () => {
  using s = new VersionSimulation("/api/embed");
  s.restart("--proxy-ignore-header", "authorization");
  s.model.password = "secret";
  await s.expect("a", "miss 1", { authorization: "secret" });
  s.model.weights = 2;
  await s.wait(5);
  await s.expect("a", "miss 2", { authorization: "secret" });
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

Deno.test("the log reports each change of a digest, however often it returns", async () => {
  using s = new VersionSimulation("/api/embed");
  await s.expect("a", "miss 1");
  for (const weights of [2, 1, 2, 1, 2, 1]) await s.post({ weights }, {}, "/api/create");
  assert.equal(s.log.filter((line) => line.includes("Ollama's list")).length, 6);
});
