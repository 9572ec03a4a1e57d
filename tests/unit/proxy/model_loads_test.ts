// Loading or unloading a model through the proxy retires its answers, on a simulated clock.
import assert from "node:assert/strict";
import { LOADS_MAX } from "../../../src/proxy/versions/model_loads.ts";
import { VersionSimulation } from "../../support/proxy/simulation/version_simulation.ts";

const FLAGS = ["--proxy-cache-path", "/infer,/*:predict,/load"];
const REQUEST = { input: ["a"] };

const start = () => new VersionSimulation("/v2/models/m/infer", "http://model.invalid", ...FLAGS);
const change = (s: VersionSimulation, path = "m/load") =>
  s.post({}, {}, `/v2/repository/models/${path}`);

Deno.test("a load or unload retires the entries of that model alone, for all clients", async () => {
  using s = start();
  const ask = async (paths: string[], outcome: string, body: object = REQUEST) => {
    for (const path of paths) {
      assert.equal(await s.post(body, { authorization: path }, path), outcome, path);
    }
  };
  const own = [s.path, "/v2/models/%6D/versions/1/infer", "/v1/models/m:predict"];
  const others = ["/v2/models/m2/infer", "/v2/models/n/infer?from=/models/m"];
  await ask(others, "miss 1");
  for (const next of ["m/load", "m/load", "%6d/unload?a=b", "m/load"]) {
    await ask(own, "miss 1");
    await ask(["/v1/embeddings"], "miss 1", s.requestFor("a"));
    await ask([...own, ...others], "hit 1");
    await change(s, next);
    // They may be ensembles, so each needs a check, which keeps its entry.
    await ask(others, "miss 1");
  }
  assert.equal(s.log.filter((line) => line.includes("answers are retired")).length, 4);
  assert.equal(s.model.pollCount, 0);
});

Deno.test("a refused or failed load retires nothing, nor does another server's", async () => {
  using s = start();
  await s.expect("a", "miss 1");
  for (const status of [0, 307, 400, 401, 503]) {
    s.model.status = status;
    await change(s);
  }
  assert.equal(s.file, "");
  s.model.status = 200;
  await s.post({}, {}, "/other/v2/repository/models/m/load");
  await s.post({}, {}, "/v2/repository/index");
  await s.expect("a", "miss 1");
  assert.equal([...s.store.values.keys()].filter((key) => /:[\da-f]{64}$/.test(key)).length, 1);
});

Deno.test("a call from before a load is neither shared nor stored, nor mixed into a batch", async () => {
  using s = start();
  await s.post(s.requestFor("a c"), {}, "/v1/embeddings");
  s.delayMs = 500;
  const whole = s.start(REQUEST);
  const batch = s.start(s.requestFor("a b c"), {}, "/v1/embeddings");
  await s.clock.advance(20);
  s.delayMs = 0;
  s.model.weights = 2;
  await change(s);
  assert.equal(await s.post(REQUEST), "miss 2");
  const stored = new Set(s.store.values.keys());
  await s.wait(2);
  assert.deepEqual([await whole, await batch], ["miss 1", "miss 2 2 2"]);
  assert.deepEqual(
    [...s.store.values.keys()].filter((key) => !stored.has(key) && !key.endsWith(":checks")),
    [],
  );
});

Deno.test("a load applies while the store and the disk are full, and is saved later", async () => {
  using s = start();
  await s.expect("a", "miss 1");
  s.store.isFull = true;
  s.isDiskFull = true;
  s.model.weights = 2;
  await change(s);
  assert.match(await s.post(s.requestFor("a")), / 2$/);
  assert.match(s.log.join(), /cannot yet save/);
  s.isDiskFull = false;
  await s.wait(1);
  s.restart(...FLAGS);
  s.store.isFull = false;
  await s.expect("a", "miss 2");
});

Deno.test("one record replaces those of too many models, and revives no entry", async () => {
  using s = start();
  await s.expect("a", "miss 1");
  await change(s);
  const [record] = JSON.parse(s.file);
  const other = (i: number) => ({ ...record, id: `${i}`, model: `${i}` });
  s.file = JSON.stringify([record, ...Array(LOADS_MAX - 1).keys().map(other)]);
  s.restart(...FLAGS);
  await change(s, "new/load");
  s.model.weights = 2;
  await s.expect("a", "miss 2");
  await s.clock.advance(61_000);
  await change(s, "newer/load");
  assert.equal(JSON.parse(s.file).filter((it: { isLoad?: true }) => it.isLoad).length, 2);
  const replay = { "cache-control": "only-if-cached" };
  await s.expect("a", "hit 2", replay);
});
