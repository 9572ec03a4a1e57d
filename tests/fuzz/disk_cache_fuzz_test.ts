// suite: long
// Random commands get the same replies from a server whose strings keep moving to disk as from one
// without a disk cache, on every entry path.
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { COMMANDS } from "../../src/commands/table.ts";
import { findArguments } from "../../src/protocol/key_spec.ts";
import { DiskMover } from "../support/engine/disk_mover.ts";
import { encodeCommands, EngineClient } from "../support/engine/engine_client.ts";
import { invocationOf } from "../support/engine/invocation.ts";
import { ReplayedPath } from "../support/engine/replayed_path.ts";
import { SEED } from "../support/seed.ts";
import { randomFrom } from "../support/store/store_access.ts";
import { checkInvariants } from "../support/store/store_invariants.ts";
import { FUZZED, RandomCalls } from "./random_calls.ts";

const COMMAND_COUNT = Number(Deno.env.get("MAYFLY_FUZZ_RUNS") ?? 2500);
const FLAGS = "--maxmemory 256mb --max-value-bytes 1mb".split(" ");
const DISK_FLAGS = "--disk-cache 1gb --disk-cache-min-bytes 256".split(" ");
/** These are random, describe the storage form, or wait. */
const EXCLUDED = /^(?:randomkey|scan|keys|object|migrate|wait|getlease|lease|sort|vecget)/;
const COMPARED = FUZZED.filter(({ name, definition }) =>
  /^(?:string|bitmap|hyperloglog|generic)$/.test(definition.group) && !EXCLUDED.test(name)
);
const LENGTHS = [256, 700, 5000, 8001, 20_000, 20_000, 140_000, 470_000];
const CALL_SCRIPT = "return redis.pcall(unpack(ARGV))";

function keysOf(call: readonly string[]): string[] {
  const { batch, argCount } = invocationOf(call), command = COMMANDS.resolve(batch, 0, argCount)!;
  if (!command.hasArity(argCount)) return [];
  const { count, positions } = findArguments(command.keys, batch, 0, argCount);
  return Array.from(positions.slice(0, count), (position) => call[position]);
}

const PATHS: readonly ((call: string[]) => string[][])[] = [
  (call) => [call],
  (call) => [["GET", "string0"], ["GET", "string1"], call, ["STRLEN", "string0"]],
  (call) => [["SET", "new1", "1"], call, ["DEL", "new1"]],
  (call) => [["MULTI"], call, ["GETRANGE", "string1", "0", "9"], ["EXEC"]],
  (call) => [["EVAL", CALL_SCRIPT, String(keysOf(call).length), ...keysOf(call), ...call]],
];

for (const flags of [[], ["--compress-min-bytes", "512", "--cache-rule", "string1* max-age=1h"]]) {
  Deno.test({
    name: `random commands get the same replies with their values on disk ${flags.join(" ")}`,
    sanitizeOps: false,
    sanitizeResources: false,
    async fn() {
      const random = randomFrom(SEED), calls = new RandomCalls(random, COMPARED);
      const [tiered, usual] = [DISK_FLAGS, []].map((more) =>
        new ReplayedPath([...FLAGS, ...flags, ...more], 2 ** 24)
      );
      const clients = [tiered, usual].map((each) =>
        new EngineClient(each.path.engine, () => each.write())
      );
      const mover = new DiskMover(tiered), { store } = tiered.path.engine;
      const compare = async (commands: string[][]) => {
        const replies: string[] = [];
        for (const client of clients) {
          replies.push(Buffer.from(await client.send(encodeCommands(commands))).toString("latin1"));
        }
        tiered.write();
        usual.write();
        if (replies[0] === replies[1]) return;
        const shown = commands.map((words) => words.map((word) => word.slice(0, 30)).slice(0, 12));
        assert.fail(
          `seed ${SEED}: ${JSON.stringify([shown, replies.map((text) => text.slice(0, 200))])}`,
        );
      };

      for (let done = 0; done < COMMAND_COUNT; done++) {
        const key = `string${random.below(2)}`,
          length = calls.pick(LENGTHS) >> (calls.oneIn(8) ? 0 : 3);
        const value = Array.from({ length: 300 }, () => random.below(2 ** 30)).join().padEnd(
          length,
          "ab",
        );
        if (calls.oneIn(3)) await compare([["SET", key, value.slice(0, Math.max(256, length))]]);
        if (calls.oneIn(50)) {
          const name = `hll${random.below(2)}`;
          await compare([["DEL", name], ["PFADD", name, ...value.split(",", 299)]]);
        }
        if (!calls.oneIn(4)) await mover.moveAll();
        if (calls.oneIn(3)) {
          // A second read leaves the values backed.
          for (let i = 0; i < 2; i++) await compare([["MGET", "string0", "string1", "hll0"]]);
          await tiered.path.engine.services.yieldToClients();
        }
        await compare(calls.pick(PATHS)(calls.next()));
      }

      await tiered.path.engine.services.yieldToClients();
      tiered.write();
      checkInvariants(store);
      assert.ok(store.disk.counter("hits") > COMMAND_COUNT / 10);
      assert.ok(store.disk.counter("promotions") > COMMAND_COUNT / 100);
      assert.equal(store.totals().evicted, 0);

      assert.equal(store.totals().clientValueBytes, 0);
      assert.equal(tiered.replayed(1, tiered.path.clock.nowMs), tiered.state);
    },
  });
}
