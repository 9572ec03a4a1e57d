// suite: long
// Reads of versions that are not resident: from the kernel's cache, from the disk, and from damaged files.
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { existsSync } from "node:fs";
import { TABLE_FILES_OPEN_MAX } from "../../../src/limits.ts";
import { connect, encodeCommand, plain } from "../../support/clients/resp_client.ts";
import { ids } from "../../support/data/parquet_files.ts";
import {
  arrowRead,
  diskReads,
  dropCached,
  filesOf,
  nightIn,
  readNight,
  residentVersions,
  untilResident,
} from "../../support/data/resident_tables.ts";
import { BY_ID, nightFile, table } from "../../support/data/versioned_tables.ts";
import { needsLinux } from "../../support/needs.ts";
import { until } from "../../support/polling.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { ask, untilReply } from "../../support/servers/node_group.ts";
import { type RunningServer, startServer } from "../../support/servers/server.ts";

const LINUX = needsLinux("the kernel's cache");
/** With 8 MiB of memory, neither table is resident. Their pages are aligned and packed. */
const SHORT_ROWS = { rowCount: 20_000, textBytes: 400 };
const LONG_ROWS = { rowCount: 2500, textBytes: 3300 };
const WANTED = ids(-50, 3000);

function start(folder: DataDirectory, maxmemory = "8mb", env = {}): Promise<RunningServer> {
  const flags = [...folder.flags("interval"), "--maxmemory", maxmemory];
  return startServer({ workers: 2, flags, env });
}

async function load(
  server: RunningServer,
  night: number,
  { rowCount, textBytes }: typeof SHORT_ROWS,
  ...flags: string[]
): Promise<void> {
  using folder = new DataDirectory();
  const path = nightFile(folder, night, rowCount, textBytes);
  await table(0, server, "load", "users", path, ...BY_ID, ...flags);
}

function ioCount({ pid }: RunningServer, field: string): number {
  const text = Deno.readTextFileSync(`/proc/${pid}/io`);
  return Number(new RegExp(`^${field}: (\\d+)`, "m").exec(text)![1]);
}

for (
  const [method, env] of [["FFI", {}], ["the runtime", { MAYFLY_PUBLIC_RUNTIME: "1" }]] as const
) {
  Deno.test(
    `cached and uncached pages are read through ${method}, also in transactions`,
    LINUX,
    async () => {
      using folder = new DataDirectory();
      await using server = await start(folder, "8mb", env);
      using client = await connect(server.port);
      for (const shape of [SHORT_ROWS, LONG_ROWS]) {
        await ask(server, "FLUSHALL");
        await load(server, 1, shape);
        assert.deepEqual(await residentVersions(server), []);
        const before = await diskReads(server);
        await readNight(server, WANTED, shape.rowCount);
        assert.ok(await diskReads(server) >= before + WANTED.length);
        for (const wanted of [WANTED, [7n]]) {
          filesOf(folder).forEach(dropCached);
          await readNight(server, wanted, shape.rowCount);
          filesOf(folder).forEach(dropCached);
          const replies = await client.pipeline([["MULTI"], arrowRead(wanted), ["EXEC"]]);
          nightIn((replies.at(-1) as unknown[])[0], wanted, shape.rowCount);
        }
      }
    },
  );
}

Deno.test("most uncached pages are read directly, until the cache has them", LINUX, async () => {
  using folder = new DataDirectory();
  await using server = await start(folder);
  using client = await connect(server.port);
  await load(server, 1, SHORT_ROWS);
  const wanted = ids(0, 1000);
  const addedBy = async (field: string): Promise<number> => {
    const before = ioCount(server, field);
    nightIn(await client.command(...arrowRead(wanted)), wanted, SHORT_ROWS.rowCount);
    return ioCount(server, field) - before;
  };
  const [path] = filesOf(folder);
  dropCached(path);
  // `rchar` counts no read of AIO, and `read_bytes` none from the cache.
  assert.ok(await addedBy("rchar") < 500 * 4096);
  Deno.readFileSync(path);
  await addedBy("rchar");
  assert.equal(await addedBy("read_bytes"), 0);
});

Deno.test(
  "uncached reads of many clients all end, although some leave and the file goes",
  LINUX,
  async () => {
    using folder = new DataDirectory();
    await using server = await start(folder);
    await load(server, 1, SHORT_ROWS);
    filesOf(folder).forEach(dropCached);
    let isDone = false;
    const readers = Array.from({ length: 12 }, async () => {
      while (!isDone) {
        {
          using leaving = await connect(server.port);
          await leaving.send(encodeCommand(arrowRead(WANTED)));
        }
        await readNight(server, WANTED, SHORT_ROWS.rowCount);
      }
    });
    try {
      await load(server, 2, SHORT_ROWS, "--keep", "1");
    } finally {
      isDone = true;
      await Promise.all(readers);
    }
    await untilReply(server, /connected_clients:1\r/, "INFO", "clients");
    assert.equal(await readNight(server, WANTED, SHORT_ROWS.rowCount), 2);
  },
);

Deno.test("a damaged page fails only the reads that need it, from memory and from the file", async () => {
  using folder = new DataDirectory();
  {
    await using server = await start(folder);
    await load(server, 1, SHORT_ROWS);
  }
  const [path] = filesOf(folder);
  const bytes = Deno.readFileSync(path);
  bytes[Buffer.from(bytes).indexOf("12345/1")] ^= 1;
  Deno.writeFileSync(path, bytes);
  await using server = await start(folder, "32mb");
  for (const [maxmemory, resident] of [["32mb", [1]], ["8mb", []]] as const) {
    await ask(server, "CONFIG", "SET", "maxmemory", maxmemory);
    await untilResident(server, [...resident]);
    using client = await connect(server.port);
    const wanted = ids(12_300, 12_400);
    const replies = await client.pipeline(wanted.map((id) => arrowRead([id])));
    assert.match(`${plain(replies[45])}`, /^-ERR .* cannot be read: its page \d+ is damaged$/);
    const intact = wanted.filter((_, i) => replies[i] instanceof Uint8Array);
    assert.ok(intact.length > 90);
    await readNight(server, intact, SHORT_ROWS.rowCount);
  }
});

Deno.test("a truncated or missing file is an error, and the server goes on", async () => {
  using folder = new DataDirectory();
  const failure = async (server: RunningServer): Promise<string> => {
    using client = await connect(server.port);
    const [alone, , , inTransaction] = await client
      .pipeline([arrowRead(WANTED), ["MULTI"], arrowRead(WANTED), ["EXEC"]]);
    assert.deepEqual(plain(inTransaction), [plain(alone)]);
    return `${plain(alone)}`;
  };
  {
    await using server = await startServer({
      workers: 1,
      flags: [...folder.flags("interval"), "--maxmemory", "8mb"],
    });
    await load(server, 1, SHORT_ROWS);
    await readNight(server, WANTED, SHORT_ROWS.rowCount);
    Deno.truncateSync(filesOf(folder)[0], 2 ** 20);
    assert.match(await failure(server), /^-ERR .* cannot be read: it was truncated$/);
  }
  {
    await using server = await start(folder, "32mb");
    assert.match(await failure(server), /^-ERR .* cannot be read: its footer is damaged/);
    await server.untilLogged(/version 1 cannot become resident: .* its footer is damaged/);
  }
  Deno.removeSync(filesOf(folder)[0]);
  await using server = await start(folder);
  assert.match(await failure(server), /^-ERR .* cannot be read: it does not exist$/);
  await load(server, 2, SHORT_ROWS);
  assert.equal(await readNight(server, WANTED, SHORT_ROWS.rowCount), 2);
});

Deno.test("a worker keeps few files open, however many it reads", needsLinux("/proc"), async () => {
  using folder = new DataDirectory();
  await using server = await startServer({ workers: 1, flags: folder.flags("never") });
  for (let night = 1; night <= 40; night++) {
    await load(server, night, { rowCount: 1, textBytes: 1 }, "--keep", "100");
  }
  for (let night = 1; night <= 40; night++) {
    const words = ["VERSION", `${night}`, "COLUMNS", "1", "text", "IDS", "0"];
    assert.deepEqual(await ask(server, "TABLE.GET", "users", ...words), [["text", `0/${night}`]]);
  }
  const isTableFile = ({ name }: Deno.DirEntry): boolean =>
    existsSync(`/proc/${server.pid}/fd/${name}`) &&
    Deno.readLinkSync(`/proc/${server.pid}/fd/${name}`).includes("snapshot-table-");
  await until(
    "the oldest files are closed",
    () =>
      [...Deno.readDirSync(`/proc/${server.pid}/fd`)].filter(isTableFile).length <=
      TABLE_FILES_OPEN_MAX,
  );
});
