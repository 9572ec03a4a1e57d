// suite: long
// Stream commands through the engine, the recorder and the WAL writer. Replaying the WAL must
// restore the same state, also onto snapshots taken while the streams changed.
import assert from "node:assert/strict";
import { EntryLoader } from "../../src/persistence/entry_loader.ts";
import { writeSnapshot } from "../../src/persistence/snapshot_writer.ts";
import { recover } from "../../src/wal/recovery/recovery.ts";
import { createStoreMemory } from "../../src/store/store.ts";
import { SERVER_ID } from "../support/engine/log_maker.ts";
import { command, ReplayedPath } from "../support/engine/replayed_path.ts";
import { type Random, randomFrom, StoreAccess } from "../support/store/store_access.ts";
import { stateOf } from "../support/store/store_state.ts";
import { SEED } from "../support/seed.ts";

const COMMANDS = 2500;

function randomCommand(random: Random, count: number): string {
  const one = <T>(from: readonly T[]) => from[random.below(from.length)];
  const key = () => `s${random.below(3)}`, group = () => `g${random.below(3)}`;
  const consumer = () => `c${random.below(4)}`;
  // Often an existing ID, since IDs are derived from the number of commands so far.
  const id = () => `${random.below(count + 1)}-${random.below(3)}`;
  const ids = () => Array.from({ length: 1 + random.below(4) }, id);
  const fields = () => Array.from({ length: 2 + 2 * random.below(3) }, () => random.below(9_999));
  const add = () => command("XADD", key(), `${count}-${random.below(3)}`, ...fields());
  const read = (from: string) =>
    command("XREADGROUP", "GROUP", group(), consumer(), "COUNT", 9, "STREAMS", key(), from);
  const choices: (() => string)[] = [
    ...Array.from({ length: 9 }, () => add),
    () => command("XADD", key(), "MAXLEN", random.below(200), "*", "long", "x".repeat(9_000)),
    () => command("XADD", key(), "MINID", "~", id(), `${count}-*`, ...fields()),
    () => command("XGROUP", "CREATE", key(), group(), one(["$", "0", id()]), "MKSTREAM"),
    () => command("XGROUP", "CREATE", key(), group(), "0", "MKSTREAM"),
    () => command("XGROUP", "SETID", key(), group(), id()),
    () => command("XGROUP", "CREATECONSUMER", key(), group(), consumer()),
    () => read(">"),
    () => read(">"),
    () => read(">"),
    () => read("0"),
    () => command("XACK", key(), group(), ...ids()),
    () => command("XCLAIM", key(), group(), consumer(), 0, ...ids(), "FORCE"),
    () => command("XAUTOCLAIM", key(), group(), consumer(), 0, id(), "COUNT", 5),
    () => command("XDEL", key(), ...ids()),
    () => command("XTRIM", key(), "MAXLEN", "~", random.below(100)),
    () => command("XSETID", key(), `${count}-9`, "ENTRIESADDED", count * 2),
  ];
  const rare: (() => string)[] = [
    () => command("XGROUP", "DESTROY", key(), group()),
    () => command("XGROUP", "DELCONSUMER", key(), group(), consumer()),
    () => command("PEXPIREAT", key(), 2 ** 42 + random.below(10_000)),
    () => command("DEL", key()),
    () => command("SET", key(), "string"),
    () => command("RENAME", key(), key()),
    () => command("COPY", key(), key(), "REPLACE"),
  ];
  return one(random.below(12) === 0 ? rare : choices)();
}

Deno.test("replaying the WAL once or twice restores the state of random stream commands", () => {
  const random = randomFrom(SEED), label = `MAYFLY_TEST_SEED=${SEED}`, logged = new ReplayedPath();
  for (let i = 1; i <= COMMANDS; i++) {
    const isGroup = random.below(10) === 0, count = isGroup ? 1 + random.below(5) : 1;
    const commands = Array.from({ length: count }, () => randomCommand(random, i)).join("");
    logged.run(isGroup ? command("MULTI") + commands + command("EXEC") : commands);
    if (i % 500 === 0) assert.equal(logged.replayed(1), logged.state, label);
  }
  assert.equal(logged.replayed(2), logged.state, label);
});

function nextSequence(logged: ReplayedPath): number {
  logged.sync();
  const result = recover(logged.disk, { take: () => null });
  assert.ok("ok" in result, JSON.stringify(result));
  return result.ok.nextSequence;
}

/** Returns the state after loading the newest snapshot and the WAL from sequence `first` on. */
function replayedFrom(logged: ReplayedPath, first: number): string {
  logged.sync();
  const options = { maxmemoryBytes: 2 ** 26, maxValueBytes: 2 ** 20, shardCount: 2 };
  const access = new StoreAccess(createStoreMemory(options));
  const loader = new EntryLoader(access.store, 32_768);
  const result = recover(logged.disk, {
    take: (bytes, view, start, end, sequence) =>
      sequence !== 0 && sequence < first ? null : loader.take(bytes, view, start, end),
    endFrame: () => loader.endFrame(),
  });
  assert.ok("ok" in result, JSON.stringify(result));
  return stateOf(access, null);
}

Deno.test("a snapshot of changing streams and the WAL restore their state", () => {
  const random = randomFrom(SEED + 1), label = `MAYFLY_TEST_SEED=${SEED}`;
  const logged = new ReplayedPath(), { disk, path: { engine: { store } } } = logged;
  const table = Uint8Array.from({ length: 16 }, (_, i) => i);
  const run = (...words: (string | number)[]) => logged.run(command(...words));
  let count = 0;
  const some = (most: number) => {
    for (let i = random.below(most); i > 0; i--) logged.run(randomCommand(random, ++count));
  };
  for (let round = 0; round < 2; round++) {
    some(300);
    run("DEL", "s1");
    run("XGROUP", "CREATE", "s1", "g1", "0", "MKSTREAM");
    const entry = command("XADD", "s1", "*", "field", "x".repeat(600));
    for (let i = 0; i < 10; i++) logged.run(entry.repeat(100));
    run("XREADGROUP", "GROUP", "g1", "c1", "COUNT", 700, "STREAMS", "s1", ">");
    const sequence = nextSequence(logged);
    const { temporaryName, name } = writeSnapshot({
      ...{ disk, store, serverId: SERVER_ID, sequence, table },
      pause: () => {
        const consumer = `c${random.below(3)}`;
        some(4);
        run("XADD", "s1", "*", "field", "new");
        run("XREADGROUP", "GROUP", "g1", consumer, "COUNT", 9, "STREAMS", "s1", ">");
        run("XAUTOCLAIM", "s1", "g1", consumer, 0, "0", "COUNT", 9, "JUSTID");
        run("XTRIM", "s1", "MAXLEN", 950 - random.below(100));
      },
    });
    disk.rename(temporaryName, name);
    assert.equal(replayedFrom(logged, sequence), logged.state, label);
    assert.equal(replayedFrom(logged, 1), logged.state, label);
  }
});

Deno.test("the WAL records when a consumer was last seen, and every repeated delivery", () => {
  const logged = new ReplayedPath();
  logged.run(command("XGROUP", "CREATE", "s", "g", "0", "MKSTREAM"));
  logged.run(command("XGROUP", "CREATECONSUMER", "s", "g", "c"));
  logged.run(command("XADD", "s", "1-*", "field", "value").repeat(200));
  const uses = [
    command("XREADGROUP", "GROUP", "g", "c", "STREAMS", "s", ">"),
    command("XREADGROUP", "GROUP", "g", "c", "STREAMS", "s", "0"),
    command("XCLAIM", "s", "g", "c", 0, "1-1"),
    command("XAUTOCLAIM", "s", "g", "c", 0, "0"),
  ];
  for (const use of uses) {
    logged.path.clock.advance(2);
    logged.run(use);
    assert.equal(logged.replayed(1), logged.state, use);
  }
});
