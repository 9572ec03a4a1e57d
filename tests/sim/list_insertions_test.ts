// suite: long
// LINSERT logs a few elements on average wherever it inserts, and replay restores their order.
import assert from "node:assert/strict";
import { command, ReplayedPath } from "../support/engine/replayed_path.ts";
import { SEED } from "../support/seed.ts";
import { randomFrom } from "../support/store/store_access.ts";
import { checkInvariants } from "../support/store/store_invariants.ts";

const INSERTIONS = 3000;
const random = randomFrom(SEED);
/** The index of each insertion, given their count so far and the initial length. */
const PATTERNS: Record<string, (done: number, length: number) => number> = {
  "before one pivot": (done, length) => (length >> 1) + done,
  "after one pivot": (_, length) => length >> 1,
  "amid the earlier insertions": (done, length) => (length + done) >> 1,
  "after the head": () => 1,
  "before the tail": (done, length) => length + done - 1,
  "near one pivot": (done, length) => (length >> 1) + random.below(1 + Math.min(done, 9)),
};

for (const [name, indexOf] of Object.entries(PATTERNS)) {
  Deno.test(`LINSERT ${name} logs little, also during a snapshot`, () => {
    for (const length of [4, 10_000]) {
      const server = new ReplayedPath();
      const model = Array.from({ length }, (_, i) => `job:${i}`);
      server.run(command("LPUSH", "queue", ...model.toReversed()));
      const before = server.writtenBytes;
      const insert = (count: number): void => {
        for (let i = 0; i < count && model.length < length + INSERTIONS; i++) {
          const at = indexOf(model.length - length, length);
          const element = `new:${model.length}`.padEnd(model.length % 500 === 0 ? 1100 : 0);
          const pivot = i % 2 === 0 ? ["BEFORE", model[at]] : ["AFTER", model[at - 1]];
          server.run(command("LINSERT", "queue", ...pivot, element));
          model.splice(at, 0, element);
        }
      };
      insert(1000);
      server.snapshot(() => insert(80));
      insert(INSERTIONS);
      const meanBytes = (server.writtenBytes - before) / INSERTIONS;
      assert.ok(meanBytes < 400, `${meanBytes} bytes per insertion`);
      for (let at = 0; at < model.length; at += 200) {
        assert.equal(
          server.run(command("LRANGE", "queue", at, at + 199)),
          command(...model.slice(at, at + 200)),
        );
      }
      checkInvariants(server.path.engine.store);
      assert.ok(server.replayed(1) === server.state, `MAYFLY_TEST_SEED=${SEED}`);
    }
  });
}
