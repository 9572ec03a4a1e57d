// suite: long
// Random commands get the same replies and events, and leave the same files, whether or not hashes
// share names.
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { countListener } from "../../../../src/store/interests.ts";
import { PackingSchedule, type Store } from "../../../../src/store/store.ts";
import { plain } from "../../../support/clients/reply_parser.ts";
import { shuffled } from "../../../support/data/row_histories.ts";
import { encodeCommands, EngineClient } from "../../../support/engine/engine_client.ts";
import { ReplayedPath } from "../../../support/engine/replayed_path.ts";
import { SEED } from "../../../support/seed.ts";
import { randomFrom } from "../../../support/store/store_access.ts";
import { checkInvariants } from "../../../support/store/store_invariants.ts";

const SCHEMAS = [
  ["a", "", "bb", "bb\0", "c".repeat(31), "d".repeat(255)],
  Array.from({ length: 12 }, (_, i) => `feature_${i}`),
  Array.from({ length: 70 }, (_, i) => `feature_${i}`),
];
const EXTRA_NAMES = ["extra", "more", "n".repeat(256)];

function randomCommands(seed: number): () => string[][] {
  const { below } = randomFrom(seed);
  const pick = <T>(list: readonly T[]): T => list[below(list.length)];
  const value = (): string => {
    if (below(300) === 0) return "\xff".repeat(pick([127, 128, 254, 255, 2000]));
    return below(2) === 0 ? `${below(10 ** below(6))}` : "abcdefghijklmnopqrs".slice(below(20));
  };
  const soon = (): string => `${1 + below(300)}`;
  const pairs = (names: string[]): string[] => names.flatMap((name) => [name, value()]);
  return () => {
    const table = below(SCHEMAS.length);
    const all = SCHEMAS[table];
    const [key, other] = [0, 1].map(() => `${table}:${below(25)}`);
    const name = (): string => pick(below(6) === 0 ? EXTRA_NAMES : all);
    const some = Array.from({ length: 1 + below(4) }, name);
    const fields = ["FIELDS", `${some.length}`];
    const cut = below(all.length - 1) + 1;
    const fresh = (): string[][] => [["DEL", key], ["HSET", key, ...pairs(all)]];
    return pick<() => string[][]>([
      fresh,
      fresh,
      () => [["DEL", key], ["HSET", key, ...pairs(shuffled(all, below).slice(below(3)))]],
      () => [
        ["DEL", key],
        ["HSET", key, ...pairs([...all.slice(cut), ...some, ...all.slice(0, cut)])],
      ],
      () => [["HDEL", key, ...some], ["HSET", key, ...pairs([name(), ...some])]],
      () => [["DEL", key], ...all.slice(0, 12).map((each) => ["HSET", key, each, value()])],
      () => [
        ["UNLINK", key],
        ...[all.slice(0, cut), all.slice(cut)].map((part) => ["HSET", key, ...pairs(part)]),
      ],
      () => [["HSET", key, ...pairs(all.slice(cut))]],
      () => [["HSET", key, ...pairs([...all.slice(cut), "extra"])]],
      () => [["HSET", key, ...pairs(all.toReversed())]],
      () => [["HSET", key, ...pairs(some)]],
      () => [["HSET", key, ...pairs(["extra", "extra"])]],
      () => [["HSETNX", key, name(), value()], ["HINCRBY", key, name(), `${below(999)}`]],
      () => [["HINCRBYFLOAT", key, name(), "0.5"]],
      () => [["HDEL", key, all[0]], ["HSET", key, pick([all[0], "more"]), value()]],
      () => [["HDEL", key, ...pick([some, all.slice(0, cut), all.slice(0, -1), all])]],
      () => [["HGETDEL", key, ...fields, ...some]],
      () => [["HSETEX", key, ...pick([[], ["KEEPTTL"], ["EX", "99"]]), ...fields, ...pairs(some)]],
      () => [[
        ...pick([["HEXPIRE", key, "99"], ["HPERSIST", key], ["HGETEX", key, "EX", "9"]]),
        ...fields,
        ...some,
      ]],
      () => [[
        "HPEXPIRE",
        key,
        soon(),
        ...pick([[], ["NX"], ["XX"], ["GT"], ["LT"]]),
        ...fields,
        ...some,
      ]],
      () => [["HPEXPIRE", key, soon(), "FIELDS", `${all.length - cut}`, ...all.slice(cut)]],
      () => [["HPEXPIRE", key, soon(), "FIELDS", `${all.length}`, ...all]],
      () => all.slice(cut).map((each) => ["HPEXPIRE", key, soon(), "FIELDS", "1", each]),
      () => [["DEL", key], ["HSETEX", key, "PX", soon(), "FIELDS", `${all.length}`, ...pairs(all)]],
      () => [pick([["RENAME", key, other], ["COPY", key, other, "REPLACE"], ["MOVE", key, "1"]])],
      () => [pick([["EXPIRE", key, "99"], ["PERSIST", key]])],
      () => [["SET", key, "s".repeat(below(120))], ["DEL", key]],
      () => [["MULTI"], ["HSET", key, ...pairs(some)], ["HDEL", key, name()], ["EXEC"]],
      () => [
        ["HGET", key, name()],
        ["HSTRLEN", key, name()],
        ["HEXISTS", key, name()],
        ["HLEN", key],
      ],
      () => [["HMGET", key, ...all, ...some], ["HPTTL", key, ...fields, ...some]],
      () => [
        [pick(["HGETALL", "HKEYS", "HVALS", "DUMP"]), key],
        ["HSCAN", key, "0", "MATCH", "*[1b]*"],
      ],
      () => [["SORT", "ids", "GET", `${table}:*->${name()}`], ["OBJECT", "ENCODING", key]],
    ])();
  };
}

/** Returns the list to which a store's events are appended, each with its key and fields. */
function recordEvents({ listeners, shards }: Store): string[] {
  const events: string[] = [];
  listeners.add({
    changed: (event, _database, key) => {
      const words = [key, ...listeners.subkeys].map((bytes) =>
        Buffer.from(bytes).toString("latin1")
      );
      events.push(`${event} ${words}`);
    },
    wantsSubkeys: () => true,
    replaced: () => {},
    unlocked: () => {},
  });
  for (const shard of shards) countListener(shard, 1);
  return events;
}

Deno.test("packed rows change no reply, no event, and nothing that files restore", async () => {
  const [packed, unpacked] = [new ReplayedPath(), new ReplayedPath()];
  const { store } = packed.path.engine;
  unpacked.path.engine.store.sharesNames = false;
  const events = [packed, unpacked].map(({ path }) => recordEvents(path.engine.store));
  const advance = (ms: number, sweeps: boolean): void => {
    for (const { path: { clock, engine } } of [packed, unpacked]) {
      clock.advance(ms);
      if (sweeps) engine.store.shards.forEach((shard) => engine.store.sweepAll(shard, clock.nowMs));
    }
    // Each store sweeps its keys in another order.
    assert.deepEqual(events[0].splice(0).sort(), events[1].splice(0).sort());
  };
  unpacked.path.clock.advance(packed.path.clock.nowMs - unpacked.path.clock.nowMs);
  const clients = [packed, unpacked].map((each) =>
    new EngineClient(each.path.engine, () => each.write())
  );
  const compare = async (request: string): Promise<void> => {
    const [seen, expected] = await Promise.all(clients.map((client) => client.send(request)));
    assert.equal(Buffer.from(seen).toString("latin1"), Buffer.from(expected).toString("latin1"));
    packed.write();
    unpacked.write();
  };
  const next = randomCommands(SEED);
  let packedSum = 0;
  await compare("RPUSH ids 1 2 3\r\n");
  for (let round = 0; round < 600; round++) {
    await compare(encodeCommands(Array.from({ length: 20 }, next).flat()));
    advance(10, round % 4 === 0);
    const key = `${round % 3}:${round % 25}`;
    await compare(`HGETALL ${key}\n`);
    assert.equal(await clients[0].json(["HGETALL", key]), await clients[1].json(["HGETALL", key]));
    const names = plain(await clients[0].command("HKEYS", key)) as string[];
    for (const count of ["-20", "3"]) {
      const drawn = plain(await clients[0].command("HRANDFIELD", key, count)) as string[];
      assert.ok(drawn.every((name) => names.includes(name)));
    }
    packedSum += store.totals().packedRows;
    if (round % 50 !== 49) continue;
    new PackingSchedule(store).packIfDue(0);
    checkInvariants(store);
  }
  assert.ok(
    packedSum > 600 * 30,
    `${packedSum / 600} rows were packed on average`,
  );
  assert.equal(unpacked.path.engine.store.totals().packedRows, 0);
  advance(300, true);
  const { nowMs } = packed.path.clock;
  assert.equal(packed.replayed(1, nowMs), unpacked.state);
  packed.snapshot(() => {});
  assert.equal(packed.replayed(1, nowMs), unpacked.state);
});
