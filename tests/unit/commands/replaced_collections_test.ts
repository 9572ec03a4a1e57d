// suite: long
// Replacing or deleting a large collection frees its memory lazily, without holding the shard.
import assert from "node:assert/strict";
import { Store } from "../../../src/store/store.ts";
import { EnginePath } from "../../support/engine/engine_path.ts";
import { checkInvariants } from "../../support/store/store_invariants.ts";

const MEMBERS = 20_000;
const PER_COMMAND = 100;

/** Adds members to `big`, which differ and come in no order. */
const FILLS: Record<string, (i: number) => string> = {
  SADD: (i) => `member:${i}`,
  HSET: (i) => `field:${i} value:${i}`,
  ZADD: (i) => `${i * 7919 % MEMBERS} member:${i}`,
  // Long ones: a list has few parts, of which some hundred are freed with each change.
  RPUSH: (i) => `element:${i}`.padEnd(400, "."),
};

/** Each ends with `big` gone, or with another value. */
const WAYS: Record<string, readonly string[]> = {
  DEL: ["DEL big"],
  SET: ["SET big new"],
  MSET: ["MSET other 1 big new"],
  RENAME: ["SADD small a b", "RENAME small big"],
  "COPY REPLACE": ["RPUSH small a b", "COPY small big REPLACE"],
  SUNIONSTORE: ["SADD small a b", "SUNIONSTORE big small"],
  ZUNIONSTORE: ["ZADD small 1 a 2 b", "ZUNIONSTORE big 1 small"],
  "SORT STORE": ["RPUSH small 2 1", "SORT small STORE big"],
  BITOP: ["SET small abc", "BITOP NOT big small"],
  "an expiry time that has passed": ["PEXPIREAT big 1"],
  EXEC: ["MULTI", "DEL big", "SET big new", "EXEC"],
};

for (const [fill, argumentsOf] of Object.entries(FILLS)) {
  Deno.test(`any command that replaces a large value of ${fill} frees it lazily`, () => {
    const path = new EnginePath(), store = new Store(path.memory), { account } = store;
    const run = (line: string) => {
      const reply = path.replies(`${line}\r\n`);
      assert.ok(!reply.startsWith("-"), `${line}: ${reply}`);
    };
    for (const [way, commands] of Object.entries(WAYS)) {
      run("FLUSHALL");
      const empty = account.usedBytes;
      for (let from = 0; from < MEMBERS; from += PER_COMMAND) {
        const members = Array.from({ length: PER_COMMAND }, (_, i) => argumentsOf(from + i));
        run(`${fill} big ${members.join(" ")}`);
      }
      const full = account.usedBytes;
      assert.ok(full > empty + 500_000, `${fill} made ${full - empty} bytes`);
      for (const command of commands) run(command);
      assert.ok(
        account.usedBytes > (empty + full) / 2,
        `${way} freed it at once: ${[empty, full, account.usedBytes]}`,
      );
    }
    checkInvariants(store);
  });
}
