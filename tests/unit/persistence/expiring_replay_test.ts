// Replay deletes expired keys as it goes, except those whose TTL a later record removes or extends.
import assert from "node:assert/strict";
import { LoggedPath } from "../../support/engine/logged_path.ts";
import { StoreAccess } from "../../support/store/store_access.ts";
import { stateOf } from "../../support/store/store_state.ts";
import { advance, FLAGS, restart, RING_BYTES, run } from "./restarts.ts";

/** A write with a short TTL, and a later command that keeps its key alive. */
const RESCUES: readonly (readonly [write: string, rescue: string])[] = [
  ["SET a v EX 1", "PERSIST a"],
  ["SET b v EX 1", "EXPIRE b 1000"],
  ["SET c v EX 1", "GETEX c PERSIST"],
  ["HSETEX d EX 1 FIELDS 2 f v g v", "HPERSIST d FIELDS 1 g"],
  ["HSETEX e EX 1 FIELDS 2 f v g v", "HEXPIRE e 1000 FIELDS 1 g"],
  ["HSETEX f EX 1 FIELDS 1 f v", "HSET f g v"],
];

Deno.test("load() keeps the expired keys and fields that a later record rescues", () => {
  const before = new LoggedPath(FLAGS, RING_BYTES);
  run(before, RESCUES.map(([write]) => write));
  // The fillers make replay delete expired keys before it reaches the rescues.
  for (let i = 0; i < 3; i++) run(before, [`SET filler${i} ${"$".repeat(600)} EX 1`]);
  run(before, RESCUES.map(([, rescue]) => rescue));
  advance(before, 2000);
  const after = restart(before);
  assert.equal(after.replies("DBSIZE\r\n"), `:${RESCUES.length}\r\n`);
  assert.equal(stateOf(new StoreAccess(after.memory), null), before.state);
});
