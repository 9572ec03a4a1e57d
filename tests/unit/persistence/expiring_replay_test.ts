// Replay deletes expired keys as it goes, except those whose TTL a later record removes or extends.
import assert from "node:assert/strict";
import { type Effect, LogMaker } from "../../support/engine/log_maker.ts";
import { LoggedPath } from "../../support/engine/logged_path.ts";
import { StoreAccess } from "../../support/store/store_access.ts";
import { stateOf } from "../../support/store/store_state.ts";
import { advance, FLAGS, restart, RING_BYTES, run } from "./restarts.ts";

/** A value whose RENAME is logged without it. */
const LARGE: string = "$".repeat(80);
/** A write with a short TTL, and later commands that keep its key alive. */
const RESCUES: readonly (readonly [write: string, ...rescue: string[]])[] = [
  ["SET a v EX 1", "PERSIST a"],
  ["SET b v EX 1", "EXPIRE b 1000"],
  ["SET c v EX 1", "GETEX c PERSIST"],
  ["HSETEX d EX 1 FIELDS 2 f v g v", "HPERSIST d FIELDS 1 g"],
  ["HSETEX e EX 1 FIELDS 2 f v g v", "HEXPIRE e 1000 FIELDS 1 g"],
  ["HSETEX f EX 1 FIELDS 1 f v", "HSET f g v"],
  [`SET g ${LARGE} EX 1`, "RENAME g g2", "PERSIST g2"],
  [`HSETEX h EX 1 FIELDS 2 f ${LARGE} g v`, "RENAME h h2", "HPERSIST h2 FIELDS 1 g"],
  ["SET i v EX 1", "SET x v EX 1", "PERSIST i"],
  ["SET j v EX 1", "SET jx v EX 1", "PERSIST j"],
];

Deno.test("load() keeps the expired keys and fields that a later record rescues", () => {
  const before = new LoggedPath(FLAGS, RING_BYTES);
  run(before, RESCUES.map(([write]) => write));
  // The fillers make replay delete expired keys before it reaches the rescues.
  for (let i = 0; i < 3; i++) run(before, [`SET filler${i} ${"$".repeat(600)} EX 1`]);
  run(before, RESCUES.flatMap(([, ...rescue]) => rescue));
  advance(before, 2000);
  const after = restart(before);
  assert.equal(after.replies("DBSIZE\r\n"), `:${RESCUES.length}\r\n`);
  assert.equal(stateOf(new StoreAccess(after.memory), null), before.state);
});

Deno.test("load() leaves no empty collection if the WAL lacks the write that had refilled it", () => {
  const before = new LoggedPath(FLAGS, RING_BYTES);
  run(before, ["ZADD k 1 a"]);
  // As after `wal repair` has dropped a ZADD, a ZREM names the last member.
  const removal: Effect = { kind: "removeFields", database: 0, key: "k", names: ["a"] };
  const next = new LogMaker(before.disk, 2);
  next.group(removal);
  next.sync();
  assert.equal(restart(before).replies("DBSIZE\r\nTYPE k\r\n"), ":0\r\n+none\r\n");
});
