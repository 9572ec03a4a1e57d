// suite: long
// Commands that skip members by a filter or a bound must not lose any result.
import assert from "node:assert/strict";
import { ScoredMembers } from "../../../src/keyspace/scored_members.ts";
import { Store } from "../../../src/store/store.ts";
import { EnginePath } from "../../support/engine/engine_path.ts";
import { SEED } from "../../support/seed.ts";
import { randomFrom } from "../../support/store/store_access.ts";

/** Runs a command, and returns the strings and integers of its reply. */
async function run(path: EnginePath, line: string): Promise<string[]> {
  const words = line.split(" "),
    text = words.map((word) => `$${word.length}\r\n${word}\r\n`).join("");
  const reply = await path.allReplies(new TextEncoder().encode(`*${words.length}\r\n${text}`));
  assert.notEqual(reply[0], "-", reply);
  return reply.split("\r\n").filter((each) => /^[^*$]/.test(each));
}

Deno.test("intersections and differences agree with a model for all pairs of sizes", async () => {
  const path = new EnginePath(), random = randomFrom(SEED), models: Set<string>[] = [];
  for (const [key, size] of [20, 140, 256, 300, 520, 900, 2500].entries()) {
    const model = models[key] = new Set<string>();
    while (model.size < size) {
      const number = random.below(4000), member = `m${number}`.padEnd(number % 40, ".");
      model.add(member);
      await run(path, `SADD s${key} ${member}`);
      await run(path, `ZADD z${key} ${random.below(50) / (1 + key % 2)} ${member}`);
    }
  }
  const check = async (line: string, expected: Set<string>) =>
    assert.deepEqual((await run(path, line)).sort(), [...expected].sort(), line);
  for (const [a, first] of models.entries()) {
    for (const [b, second] of models.entries()) {
      await check(`SINTER s${a} s${b}`, first.intersection(second));
      await check(`SDIFF s${a} s${b}`, first.difference(second));
      await check(`ZINTER 2 z${a} z${b}`, first.intersection(second));
    }
  }
});

Deno.test("GEOSEARCH with COUNT returns the start of the complete result", async () => {
  const path = new EnginePath(), random = randomFrom(SEED);
  for (const latitude of [-80, 0, 52]) {
    // A coarse grid, so that many distances are equal.
    const position = () => `${random.below(30) / 4} ${latitude + random.below(30) / 8}`;
    for (let i = 0; i < 300; i++) await run(path, `GEOADD g ${position()} m${latitude}:${i}`);
    for (let i = 0; i < 40; i++) {
      const size = 1 + random.below(1200), count = 1 + random.below(40);
      const shape = i % 2 === 0 ? `BYRADIUS ${size}` : `BYBOX ${size} 300`;
      const line = `GEOSEARCH g FROMLONLAT ${position()} ${shape} km ASC`,
        all = await run(path, line);
      assert.deepEqual(await run(path, `${line} COUNT ${count}`), all.slice(0, count), line);
    }
  }
});

Deno.test("ScoredMembers.areDistinct() finds a member that is repeated with another score", () => {
  const store = new Store(new EnginePath().memory);
  for (const count of [1, 2, 255, 256, 1500]) {
    const members = new ScoredMembers();
    const add = (number: number) =>
      members.add(Uint8Array.of(number, number >> 8), 0, 2, members.count);
    for (let number = 0; number < count; number++) add(number);
    assert.ok(members.areDistinct(store));
    add(count >> 1);
    assert.ok(!members.areDistinct(store));
  }
});
