// suite: long
// Calls generated from Redis 8.8's COMMAND DOCS must have the same replies, keyspace events and
// tracking invalidations. MAYFLY_FUZZ_RUNS sets the number of sequences, of 50 calls each.
import assert from "node:assert/strict";
import { DataDirectory } from "../support/servers/data_directory.ts";
import { needsReference, startReference } from "../support/servers/redis_server.ts";
import { SEED } from "../support/seed.ts";
import { startServer } from "../support/servers/server.ts";
import { randomFrom } from "../support/store/store_access.ts";
import { documentedCommands } from "./documented_commands.ts";
import { CallGenerator, DATA_GROUPS, FINAL_READS, NOT_GENERATED } from "./generated_calls.ts";
import { isEquivalent, KNOWN_DIFFERENCES } from "./generated_differences.ts";
import { ObservedServer, type Step } from "./observed_server.ts";
import { startStopwatch } from "./timed_replies.ts";
import { isUnsupported } from "./unsupported.ts";

const SEQUENCES = Number(Deno.env.get("MAYFLY_FUZZ_RUNS") ?? 400);
const CALLS_PER_SEQUENCE = 50;
/** Tracking needs a round trip for each call, so only some sequences have it. */
const TRACKED_EVERY = 15;
const BLOCKING = /^(?:b[lrz]|xread)/;

function stepsOf(generator: CallGenerator): Step[] {
  return generator.sequence(CALLS_PER_SEQUENCE).flatMap((call): Step[] => {
    const path = generator.pick(
      BLOCKING.test(call[0])
        ? ["multi", "script"] as const
        : ["direct", "direct", "direct", "multi", "script"] as const,
    );
    const [name, key] = call, source = name === "zrangestore" ? call[2] : key;
    // Lexical ranges are defined only for equal scores, and SPOP leaves different members on each
    // server.
    const isLexical = source !== undefined && (/lex/.test(name) || call.includes("BYLEX"));
    const before = isLexical ? [["zunionstore", source, "1", source, "WEIGHTS", "0"]] : [];
    const after = name === "spop" && key !== undefined ? [["set", key, "1"], ["del", key]] : [];
    // The order of a set that is not sorted is undefined.
    if (name.startsWith("sort") && key?.startsWith("set")) {
      call = call.map((word, i) => call[i - 1] === "BY" && !word.includes("*") ? "none*" : word);
    }
    return [...before, call, ...after].map((each) => ({ call: each, path }));
  });
}

Deno.test({
  name: "calls generated from Redis's COMMAND DOCS have the same replies, events and invalidations",
  ...needsReference(),
  async fn() {
    using data = new DataDirectory();
    await using redis = await startReference();
    await using mayfly = await startServer({ workers: 1, flags: data.flags("interval") });
    const commands = [...(await documentedCommands(redis.port)).values()].filter((
      { name, group },
    ) => DATA_GROUPS.includes(group) && !NOT_GENERATED.test(name) && !isUnsupported(name));
    using theirs = await ObservedServer.open(redis.port),
      ours = await ObservedServer.open(mayfly.port);
    const generator = new CallGenerator(commands, randomFrom(SEED));
    const known = new Map<string, number>(), unknown = new Map<string, string>();
    let compared = 0;
    for (let run = 0; run < SEQUENCES; run++) {
      const direct = (call: readonly string[]): Step => ({ call, path: "direct" });
      const setUp = [["FLUSHALL"], ["HELLO", String(2 + run % 2)], ...generator.setUp()].map(
        direct,
      );
      const generated = stepsOf(generator), steps = [...generated, ...FINAL_READS.map(direct)];
      const stopwatch = startStopwatch();
      const [expected, actual] = await Promise.all([theirs, ours].map(async (server) => {
        await server.run(setUp);
        return run % TRACKED_EVERY === 0 ? server.runTracked(steps) : server.run(steps);
      }));
      const elapsedMs = stopwatch();
      for (const [i, step] of steps.entries()) {
        if (i < generated.length) compared++;
        if (isEquivalent(step.call, expected[i], actual[i], elapsedMs)) continue;
        const names = steps.slice(0, i).map(({ call }) => call[0]);
        const difference = KNOWN_DIFFERENCES.find(({ explains }) =>
          explains(step.call, expected[i], actual[i], names, elapsedMs)
        );
        if (difference !== undefined) {
          known.set(difference.calls, (known.get(difference.calls) ?? 0) + 1);
          // Other entries may be pending now.
          if (step.call[0] === "xreadgroup" && step.call.includes("CLAIM")) break;
          continue;
        }
        const key = step.call.find((word) => /^[a-z]+[01]$/.test(word))!;
        const earlier = steps.slice(0, i).filter(({ call }, at) =>
          (call.includes(key) || step.call.includes("BY")) &&
          !JSON.stringify(expected[at].reply).includes("ErrorReply")
        );
        const [wanted, found] = [expected[i], actual[i]].map((each) => JSON.stringify(each));
        unknown.set(
          `${step.call[0]} ${wanted.slice(0, 34).replace(/\d/g, "")}`,
          `${step.call.join(" ")} (${step.path})\n  redis  ${wanted}\n  mayfly ${found}\n  after  ${
            earlier.map(({ call }) => call.join(" ")).join("; ")
          }`,
        );
        break;
      }
    }
    console.log(`${compared} calls of ${commands.length} commands; known differences:`, known);
    assert.equal(unknown.size, 0, `\n${[...unknown.values()].sort().join("\n")}`);
  },
});
