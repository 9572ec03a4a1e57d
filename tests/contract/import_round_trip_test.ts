// suite: long
// Generated calls run on Redis 8.8 and Valkey 9.1, and their data is imported from the RDB file,
// the append-only files and the replication stream. Each import must equal what the source server
// loads from the same bytes. MAYFLY_FUZZ_RUNS sets the number of sequences, of 50 calls each.
import assert from "node:assert/strict";
import { collectionIn, commandsFor } from "../../src/cli/transfer/value_commands.ts";
import { connect, plain } from "../support/clients/resp_client.ts";
import { contentsOf, differencesOf } from "../support/data/server_contents.ts";
import { SEED } from "../support/seed.ts";
import { ImportFollower } from "../support/servers/import_follower.ts";
import { ask, untilReply } from "../support/servers/node_group.ts";
import { needsReference, type Reference, startReference } from "../support/servers/redis_server.ts";
import { startServer } from "../support/servers/server.ts";
import { runHere } from "../support/servers/tool_run.ts";
import { randomFrom } from "../support/store/store_access.ts";
import { documentedCommands } from "./documented_commands.ts";
import { CallGenerator, DATA_GROUPS, KEYS, NOT_GENERATED } from "./generated_calls.ts";
import { isUnsupported } from "./unsupported.ts";
import { needsAll, needsUnix } from "../support/needs.ts";

const SEQUENCES = Number(Deno.env.get("MAYFLY_FUZZ_RUNS") ?? 400);
const CALLS_PER_SEQUENCE = 50;
const CASES: readonly (readonly [Reference, preamble: string])[] = [
  ["redis", "yes"],
  ["redis", "no"],
  ["valkey", "yes"],
  ["valkey", "no"],
];
const SCRIPT = "return redis.pcall(unpack(ARGV))";
const PATIENT = { timeoutMs: 120_000 };
const BLOCKING = /^(?:b[lrz]|xread)/;

/** Returns a sequence on keys of its own, so that the results of all sequences remain. */
function commandsOf(generator: CallGenerator, run: number): string[][] {
  const own = (call: string[]) =>
    call.map((word) =>
      // No TTL may end during the test, and an offset of 2^31 would create a value of 256 MiB.
      KEYS.includes(word)
        ? `${word}:${run}`
        : word.replace(/^\d{5,6}$/, "$&000").replace("2147483648", "700")
    );
  return [
    ["SELECT", String(generator.pick([0, 0, 0, 1, 15]))],
    ...generator.setUp().map(own),
    ...generator.sequence(CALLS_PER_SEQUENCE).map(own).flatMap((call) => {
      const paths = [[["MULTI"], call, ["EXEC"]], [["EVAL", SCRIPT, "0", ...call]]];
      return generator.pick(BLOCKING.test(call[0]) ? paths : [...paths, [call], [call]]);
    }),
  ];
}

/** Copies each collection as if it were too large for RESTORE. */
async function rebuildInPieces(sourcePort: number, targetPort: number): Promise<void> {
  using source = await connect(sourcePort, PATIENT), target = await connect(targetPort, PATIENT);
  for (let database = 0; database < 16; database++) {
    for (const client of [source, target]) await client.command("SELECT", String(database));
    const keys = await source.command("KEYS", "*") as Uint8Array[];
    const dumps = await source.pipeline(
      keys.flatMap((key) => [["DUMP", key], ["PEXPIRETIME", key]]),
    );
    await target.pipeline([
      ["CLIENT", "REPLAY", "ON"],
      ...keys.flatMap((key, i) => {
        const payload = dumps[2 * i] as Uint8Array, time = String(dumps[2 * i + 1]);
        const collection = collectionIn(payload);
        const commands = collection
          ? [...commandsFor(key, collection)]
          : [["RESTORE", key, "0", payload]];
        return time === "-1" ? commands : [...commands, ["PEXPIREAT", key, time]];
      }),
    ]);
  }
}

for (const [reference, preamble] of CASES) {
  Deno.test({
    name:
      `generated calls arrive through RDB, AOF and --follow: ${reference}, preamble ${preamble}`,
    ...needsAll(needsReference(reference), needsUnix("SIGINT")),
    async fn() {
      const config = `enable-debug-command yes\nrepl-diskless-sync-delay 0
        auto-aof-rewrite-percentage 0\naof-timestamp-enabled yes\naof-use-rdb-preamble ${preamble}
        repl-diskless-sync ${preamble}`;
      await using source = await startReference({ reference, isLogged: true, config });
      await using replica = await startReference({ reference });
      await using mayfly = await startServer({ workers: 1 });
      using client = await connect(source.port, PATIENT);
      const commands = [...(await documentedCommands(source.port)).values()].filter((
        { name, group },
      ) => DATA_GROUPS.includes(group) && !NOT_GENERATED.test(name) && !isUnsupported(name));
      const generator = new CallGenerator(commands, randomFrom(SEED + preamble.length));
      const sequences = Array.from(
        { length: Math.ceil(SEQUENCES / CASES.length) },
        (_, run) => commandsOf(generator, run),
      );
      // A third of the sequences ends up in the snapshots, and the others in the logs.
      for (const each of sequences.filter((_, i) => i % 3 === 0)) await client.pipeline(each);
      await client.command("BGREWRITEAOF");
      await untilReply(source, /aof_rewrite_in_progress:0/, "INFO", "persistence");
      await ask(replica, "REPLICAOF", "127.0.0.1", String(source.port));
      await using follower = new ImportFollower(source.port, mayfly.port);
      await follower.untilPrinted(/^caught up/);
      await untilReply(replica, /master_link_status:up/, "INFO", "replication");
      for (const each of sequences.filter((_, i) => i % 3 !== 0)) await client.pipeline(each);
      const { code, stdout, stderr } = await follower.interrupt();
      assert.equal(plain(await client.command("WAIT", "1", "0")), 1);

      const problems: string[] = [];
      const compare = async (path: string, port: number, report: string) => {
        const [expected, actual] = await Promise.all(
          [port, mayfly.port].map((each) => contentsOf(each, reference === "valkey")),
        );
        assert.ok(expected.size > sequences.length);
        if (report !== "") problems.push(`${path}: ${report}`);
        const differences = differencesOf(expected, actual);
        console.log(`${path}: ${expected.size} keys, ${differences.length} differ`);
        for (const { key, expected, actual } of differences.slice(0, 5)) {
          const name = key.split(" ")[1];
          const calls = sequences[Number(name.split(":")[1])]?.filter((call) =>
            call.includes(name)
          );
          problems.push(
            `${path}: ${key}\n  ${reference} ${expected}\n  mayfly ${actual}\n  after ${
              calls?.map((call) => call.join(" ").replace(`EVAL ${SCRIPT} 0 `, "")).join("; ")
            }`,
          );
        }
        const from = `redis://127.0.0.1:${port}`;
        const verified = await runHere("import", from, "--verify", "--port", `${mayfly.port}`);
        if (verified.code !== 0) problems.push(`${path}: ${verified.stdout}${verified.error}`);
        await ask(mayfly, "FLUSHALL");
      };
      const importFile = async (name: string) => {
        const run = await runHere(
          "import",
          `${source.directory}/${name}`,
          "--port",
          `${mayfly.port}`,
        );
        return run.code === 0 ? "" : run.stdout + run.error;
      };
      await compare("--follow", replica.port, code === 0 ? "" : stdout + stderr);
      await client.command("SAVE");
      await compare("RDB", source.port, await importFile("dump.rdb"));
      if (reference === "redis" && preamble === "yes") {
        await rebuildInPieces(source.port, mayfly.port);
        await compare("pieces", source.port, "");
      }
      assert.equal(plain(await client.command("DEBUG", "LOADAOF")), "+OK");
      await compare("AOF", source.port, await importFile("appendonlydir"));
      assert.equal(problems.length, 0, `\n${problems.join("\n")}`);
    },
  });
}
