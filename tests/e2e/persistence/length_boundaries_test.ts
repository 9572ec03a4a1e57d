// suite: long
// Elements at the boundaries of RDB's length and integer encodings, to and from each server.
import assert from "node:assert/strict";
import { connect, plain } from "../../support/clients/resp_client.ts";
import { needs, needsAll } from "../../support/needs.ts";
import {
  installedServers,
  needsReference,
  startRedis,
} from "../../support/servers/redis_server.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { sharedServer } from "../../support/servers/shared_server.ts";
import { runHere } from "../../support/servers/tool_run.ts";

const LENGTHS = [1, 63, 125, 253, 4095, 16_378, 16_383, 65_535, 2_097_146];
const ELEMENTS = [-1, 0, 1].flatMap((step) => [
  ...LENGTHS.map((length) => "x".repeat(length + step)),
  ...[7n, 12n, 15n, 23n, 31n, 63n].flatMap((bits) =>
    [1n, -1n].map((sign) => `${(sign << bits) + BigInt(step)}`)
  ),
]);
const WRITES = ELEMENTS.flatMap((element, i) => [
  ["XADD", "stream", `1-${i}`, element, element, "last", "1"],
  ["RPUSH", "list", element],
  ["HSET", "hash", `f${i}`, element],
  ["ZADD", "scores", `${i}`, element],
]);
const READS = [
  ["XRANGE", "stream", "-", "+"],
  ["XREVRANGE", "stream", "+", "-"],
  ["LRANGE", "list", "0", "-1"],
  ["HMGET", "hash", ...ELEMENTS.map((_, i) => `f${i}`)],
  ["ZREVRANGE", "scores", "0", "-1"],
];
const FORMATS = Object.entries({ "7.0.": "redis-7.0", "8.8.": "redis-8.8", "9.1.": "valkey-9" });
const config =
  "hash-max-ziplist-value 9999999\nzset-max-ziplist-value 9999999\nsanitize-dump-payload yes";

type Server = { readonly port: number };

async function run({ port }: Server, commands: string[][]): Promise<string> {
  using client = await connect(port);
  return JSON.stringify((await client.pipeline(commands)).map(plain));
}

async function tool({ port }: Server, ...args: string[]): Promise<readonly string[]> {
  const { code, stdout, error, warnings } = await runHere(...args, "--port", `${port}`);
  assert.equal(code, 0, stdout + error);
  return warnings;
}

Deno.test(
  "elements of every boundary length survive import and export",
  needsReference(),
  async () => {
    for (const [version, program] of installedServers()) {
      await using source = await startRedis({ program, config });
      await using mayfly = await sharedServer({ workers: 1 });
      await run(source, [...WRITES, ["SAVE"]]);
      const expected = await run(source, READS), file = `${source.directory}/dump.rdb`;
      await tool(mayfly, "import", file);
      assert.ok(await run(mayfly, READS) === expected, `from ${version}`);
      for (const [target, program] of installedServers()) {
        const format = FORMATS.find(([number]) => target.includes(number))?.[1];
        // Redis 7.0 lacks the stream type of Valkey.
        if (format === undefined || format === "redis-7.0" && /valkey/i.test(version)) continue;
        const warnings = await tool(
          target === version ? mayfly : source,
          "export",
          file,
          "--format",
          format,
        );
        assert.equal(warnings.length, format === "redis-8.8" ? 0 : 1);
        await using loaded = await startRedis({ program, config, file });
        assert.ok(await run(loaded, READS) === expected, `from ${version} to ${target}`);
      }
    }
  },
);

Deno.test("an export for Valkey warns of an element on which 9.0 aborts, and of no other", async () => {
  await using mayfly = await sharedServer({ workers: 1 });
  using directory = new DataDirectory();
  const warningsAfter = async (key: string, length: number) => {
    await run(mayfly, [["XADD", key, "*", "f", "x".repeat(length)]]);
    return await tool(mayfly, "export", `${directory.path}/${key}.rdb`, "--format", "valkey-9");
  };
  assert.deepEqual(await warningsAfter("harmless", 16_379), []);
  const [warning] = await warningsAfter("events", 16_378);
  assert.match(warning, /^"events" .* Valkey 9\.0 aborts .* pass --format redis-7\.0$/);
});

Deno.test(
  "the reference servers load every boundary length from a default export, a backup and DUMP",
  needsAll(needsReference(), needs("redis-cli")),
  async () => {
    await using mayfly = await sharedServer({ workers: 1 });
    using directory = new DataDirectory();
    using source = await connect(mayfly.port);
    await run(mayfly, WRITES);
    const expected = await run(mayfly, READS);
    const exported = `${directory.path}/export.rdb`;
    const backup = `${directory.path}/backup.rdb`;
    assert.match((await tool(mayfly, "export", exported))[0], /pass --format redis-7\.0$/);
    // Redis 7.0 rejects this version, instead of aborting.
    assert.ok(Deno.readTextFileSync(exported).startsWith("REDIS0011"));
    const args = ["-p", `${mayfly.port}`, "--rdb", backup];
    assert.ok((await new Deno.Command("redis-cli", { args }).output()).success);
    for (const [version, program] of installedServers()) {
      if (!/8\.8\.|9\.1\./.test(version)) continue;
      for (const file of [exported, backup]) {
        await using loaded = await startRedis({ program, config, file });
        assert.ok(await run(loaded, READS) === expected, `${file} in ${version}`);
      }
      await using target = await startRedis({ program, config });
      using client = await connect(target.port);
      for (const key of ["stream", "list", "hash", "scores"]) {
        await client.command("RESTORE", key, "0", await source.command("DUMP", key) as Uint8Array);
      }
      assert.ok(await run(target, READS) === expected, `DUMP in ${version}`);
    }
  },
);
