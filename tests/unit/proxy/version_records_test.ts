// When the records of model versions are saved, and what happens if they cannot be.
import assert from "node:assert/strict";
import { VERSIONS_KEY } from "../../../src/process/shared_versions.ts";
import { VersionSimulation } from "../../support/proxy/simulation/version_simulation.ts";

const CHAT = "/v1/chat/completions";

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

Deno.test("a version is not declared while the stored ones cannot be read", async () => {
  using s = new VersionSimulation(CHAT);
  await s.expect("a", "miss 1");
  s.store.isDown = (key) => key === VERSIONS_KEY;
  s.restart();
  assert.match((await s.declare("2"))!, /^TRYAGAIN the stored model versions cannot be read/);
});

Deno.test("saved model versions are not written again by requests that change none", async () => {
  using s = new VersionSimulation("/api/embed");
  await s.post({}, {}, "/v2/repository/models/other/load");
  await s.expect("a", "miss 1");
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
