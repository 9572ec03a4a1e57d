// suite: long
// Collections that import and export read in pages. The size limits are lowered to a few bytes.
import assert from "node:assert/strict";
import { exportTo } from "../../../src/cli/transfer/export.ts";
import { FileSource, openFile } from "../../../src/cli/transfer/file_source.ts";
import type { ImportSource, SkippedPart } from "../../../src/cli/transfer/import_source.ts";
import { ImportTally, ImportTarget } from "../../../src/cli/transfer/import_target.ts";
import { LiveSource } from "../../../src/cli/transfer/live_source.ts";
import { ProgressLine } from "../../../src/cli/transfer/progress_line.ts";
import { RetryingConnection } from "../../../src/cli/transfer/retrying_connection.ts";
import { ServerCollection } from "../../../src/cli/transfer/server_collection.ts";
import { parseAddress } from "../../../src/cli/transfer/server_source.ts";
import { singleNode } from "../../../src/cli/transfer/source_nodes.ts";
import { UnreadableValue } from "../../../src/rdb/collection.ts";
import { fileCollection } from "../../../src/rdb/file_collection.ts";
import type { FileFormat } from "../../../src/rdb/file_formats.ts";
import { RdbFileReader } from "../../../src/rdb/file_reader.ts";
import { needsAll } from "../../support/needs.ts";
import { SEED } from "../../support/seed.ts";
import { ask } from "../../support/servers/node_group.ts";
import { needsReference, startReference } from "../../support/servers/redis_server.ts";
import { sharedServer } from "../../support/servers/shared_server.ts";
import { runHere } from "../../support/servers/tool_run.ts";
import { randomFrom } from "../../support/store/store_access.ts";

type Server = { readonly port: number };

const COUNT = 2500, KEYS = 6;
const FILL = `local r = redis.call
  for i = 1, ${COUNT} do
    local v = i .. string.rep('\\255', i == 5 and 16377 or i % 300)
    r('HSET', 'hash', i, v) r('HSET', '70000', i, v) r('RPUSH', 'list', v) r('SADD', 'set', v)
    r('ZADD', 'zset', i == 9 and '-inf' or i / 7, v) r('XADD', 'stream', i, 'f', v)
  end
  r('HPEXPIREAT', '70000', 4102444800000, 'FIELDS', 2, 7, 2000) r('EXPIRE', 'list', 9000)
  r('XGROUP', 'CREATE', 'stream', 'g', 0)
  r('XREADGROUP', 'GROUP', 'g', 'c', 'COUNT', 2100, 'STREAMS', 'stream', '>')
  r('XDEL', 'stream', 2, 2050, ${COUNT}) r('XNACK', 'stream', 'g', 'FAIL', 'IDS', 1, 3)`;
const CHOICE = { matches: null, database: null, replaces: false, valueBytesMax: 0 };
const addressOf = ({ port }: Server): string => `redis://127.0.0.1:${port}`;
const linkTo = (server: Server) => parseAddress(addressOf(server)).link;

async function paged(server: Server, skip: readonly SkippedPart[] = []): Promise<LiveSource> {
  const choice = { database: null, match: null, skip };
  const source = new LiveSource(await singleNode(linkTo(server)), choice);
  source.sources[0].valueBytesMax = 0;
  return await source.open();
}

function piped(path: string): ImportSource {
  const file = Deno.openSync(path), close = () => file.close();
  const fail = (error: unknown): never => assert.fail(error as Error);
  return new FileSource((into) => file.readSync(into.subarray(0, 50_000)), CHOICE, {
    size: 0,
    isChecked: false,
    fail,
    close,
  });
}

async function exported(server: Server, file: string, format: FileFormat): Promise<string> {
  const source = await paged(server),
    output = { print() {}, warn() {}, columns: 80, progress: null };
  return await exportTo(file, source, format, output).finally(() => source.close());
}

async function imported(source: ImportSource, server: Server): Promise<ImportTally> {
  const tally = new ImportTally(),
    targets = [1, 2].map(() => new ImportTarget(linkTo(server), tally));
  await Promise.all(targets.map((target) => source.transfer(target.store.bind(target))));
  for (const each of [source, ...targets]) each.close();
  return tally;
}

async function assertEqual(from: string, { port }: Server): Promise<void> {
  const { code, stdout, error } = await runHere("import", from, "--verify", "--port", `${port}`);
  assert.equal(code, 0, stdout + error);
}

async function assertNoPayloads(server: Server): Promise<void> {
  assert.doesNotMatch(`${await ask(server, "INFO", "commandstats")}`, /cmdstat_(?:dump|restore):/);
}

Deno.test(
  "an export writes large collections without DUMP",
  needsAll(needsReference(), needsReference("valkey")),
  async () => {
    await using server = await sharedServer({ workers: 1 });
    const file = Deno.makeTempFileSync();
    using _ = { [Symbol.dispose]: () => Deno.removeSync(file) };
    await ask(server, "EVAL", FILL, "0");
    for (const [reference, format] of [["redis", "redis-8.8"], ["valkey", "valkey-9"]] as const) {
      await ask(server, "CONFIG", "RESETSTAT");
      await exported(server, file, format);
      await assertNoPayloads(server);
      await using loaded = await startReference({ reference, file });
      await assertEqual(addressOf(loaded), server);
    }
    assert.match(await exported(server, file, "redis-7.0"), /5 keys\n.*not representable.*"70000"/);
    await ask(server, "DEL", "70000");
    await assertEqual(file, server);
  },
);

Deno.test(
  "an import stores and compares large collections without RESTORE",
  needsReference(),
  async () => {
    await using redis = await startReference({ config: "rdbcompression no" });
    await using server = await sharedServer({ workers: 1 });
    await ask(redis, "EVAL", FILL, "0");
    await ask(redis, "SAVE");
    const file = `${redis.directory}/dump.rdb`;
    for (
      const open of [
        () => openFile(file, CHOICE, new ProgressLine(null)),
        () => piped(file),
        () => paged(redis),
        () => paged(redis, ["point-in-time"]),
      ]
    ) {
      await ask(server, "FLUSHALL");
      await ask(server, "CONFIG", "RESETSTAT");
      assert.equal((await imported(await open(), server)).stored, KEYS);
      await assertNoPayloads(server);
      await assertEqual(file, server);
      await ask(server, "LSET", "list", "2000", "other");
      const { kept, skipped } = await imported(await open(), server);
      assert.equal(kept, KEYS - 1);
      assert.match(skipped.lines().join(), /the value differs: "list"/);
    }
    // Keys whose pages cannot be read are dumped.
    await ask(redis, "ACL", "SETUSER", "default", "-lrange", "-hmget", "-xinfo", "-sync");
    await ask(server, "FLUSHALL");
    assert.equal((await imported(await paged(redis), server)).stored, KEYS);
    await exported(redis, file, "redis-8.8");
    await assertEqual(file, server);
  },
);

Deno.test("pages return each lasting element once, or throw", async () => {
  await using server = await sharedServer({ workers: 1 });
  using link = new RetryingConnection(linkTo(server));
  const read = async (key: string, change: string): Promise<number[]> => {
    await ask(server, "FLUSHALL");
    await ask(server, "EVAL", FILL, "0");
    const collection = await ServerCollection.open(link, 0, new TextEncoder().encode(key));
    const numbers: number[] = [];
    for await (const page of (collection as ServerCollection).pages()) {
      numbers.push(...page.map(({ strings }) => parseInt(new TextDecoder().decode(strings[0]))));
      if (numbers.length > 300) await ask(server, "EVAL", `local r = redis.call ${change}`, "0");
    }
    return numbers;
  };
  const all = Array.from({ length: COUNT }, (_, i) => i + 1);
  for (const push of ["LPUSH", "RPUSH"]) {
    assert.deepEqual(await read("list", `r('${push}', 'list', 0)`), all);
  }
  const fields = await read("hash", `for i = 201, ${COUNT} do r('HDEL', 'hash', i) end`);
  assert.deepEqual(fields.sort((a, b) => a - b).slice(0, 200), all.slice(0, 200));
  await assert.rejects(read("list", "r('RPOPLPUSH', 'list', 'list')"), UnreadableValue);
  for (const key of ["hash", "list", "set", "zset", "stream"]) {
    await assert.rejects(read(key, `r('DEL', '${key}')`), UnreadableValue, key);
  }
});

Deno.test("fileCollection() decodes corrupt bytes, or throws an UnreadableValue", () => {
  const path = new URL("../../fixtures/redis-8.6.rdb", import.meta.url), random = randomFrom(SEED);
  using file = Deno.openSync(path);
  const reader = new RdbFileReader((into) => file.readSync(into)), bytes = Deno.readFileSync(path);
  const read = (start: number, end: number): Uint8Array =>
    end === start
      ? new Uint8Array(0)
      : bytes.subarray(start, end).with(random.below(end - start), random.below(256));
  let failures = 0;
  for (reader.valueBytesMax = 0; reader.next();) {
    for (let run = 0; reader.layout !== null && run < 200; run++) {
      try {
        for (const page of fileCollection(reader.layout, read).pages()) Array.from(page);
      } catch (error) {
        assert.ok(error instanceof UnreadableValue, error as Error);
        failures++;
      }
    }
  }
  assert.ok(failures > 0);
});
