// suite: long
// The system clock is set back by an hour while a server takes writes. Keys keep their TTL, replies
// and the WAL use the corrected clock, and syncs continue on schedule.
import assert from "node:assert/strict";
import { connect, plain } from "../support/clients/resp_client.ts";
import { until } from "../support/polling.ts";
import { DataDirectory } from "../support/servers/data_directory.ts";
import { runMayfly, startServer } from "../support/servers/server.ts";
import { infoNumber } from "../support/servers/server_numbers.ts";
import { ServerClock } from "../support/servers/server_clock.ts";

const STEP_MS = 3_600_000;
const SETS = 50;
const GIVEN_S = 1000;

Deno.test("TTLs, reported times and syncs stay correct when the clock is set back", async () => {
  using clock = new ServerClock();
  const folder = Deno.makeTempDirSync({ prefix: "mayfly-clock-" }), dataDir = `${folder}/data`;
  try {
    await using server = await startServer({
      clock,
      workers: 2,
      flags: ["--persistence", "on", "--data-dir", dataDir, "--fsync", "interval"],
    });
    using client = await connect(server.port);
    const number = async (...command: string[]) => Number(plain(await client.command(...command)));
    const time = async () => Number((plain(await client.command("TIME")) as string[])[0]);
    const given = String(GIVEN_S);
    assert.equal(plain(await client.command("SET", "before", "1", "EX", given)), "+OK");
    await client.command("HSETEX", "hash", "EX", given, "FIELDS", "1", "f", "v");
    clock.advance(-STEP_MS);
    const backS = clock.nowMs / 1000;
    assert.equal(await time(), backS);

    assert.equal(await number("TTL", "before"), GIVEN_S);
    assert.equal(await number("EXPIRETIME", "before"), backS + GIVEN_S);
    const fieldTime = await client.command("HEXPIRETIME", "hash", "FIELDS", "1", "f");
    assert.equal((plain(fieldTime) as number[])[0], backS + GIVEN_S);

    const atS = String(backS + GIVEN_S);
    await client.command("SET", "at", "1", "EXAT", atS);
    await client.command("HSETEX", "hash", "EXAT", atS, "FIELDS", "1", "g", "v");
    assert.equal(await number("EXPIRETIME", "at"), Number(atS));
    assert.equal(await number("TTL", "at"), GIVEN_S);
    const dump = await client.command("DUMP", "at") as Uint8Array;
    await client.command("RESTORE", "restored", `${atS}000`, dump, "ABSTTL");
    assert.equal(await number("EXPIRETIME", "restored"), Number(atS));

    await client.command("SET", "lock", "held", "PX", "300");
    clock.advance(301);
    assert.equal(await number("EXISTS", "lock"), 0);

    const syncs = await infoNumber(client, "log_syncs");
    for (let i = 0; i < SETS; i++) {
      assert.equal(plain(await client.command("SET", `key:${i}`, String(i))), "+OK");
    }
    await until("it is synced", () => infoNumber(client, "log_syncs"), (now) => now > syncs);
    // A snapshot must start automatically, or a restart would extend the earlier TTLs by an hour.
    await until("a snapshot is made", () => infoNumber(client, "rdb_saves"), (saves) => saves > 0);
    assert.equal(await server.stop(), 0);

    const { stdout } = await runMayfly(["wal", "dump", dataDir]);
    const lines = stdout.trimEnd().split("\n").map((line) => JSON.parse(line));
    for (const key of ["before", "at"]) {
      const { expiresAtMs } = lines.find((line) => line.key === key);
      assert.equal(expiresAtMs / 1000, backS + GIVEN_S);
    }
  } finally {
    Deno.removeSync(folder, { recursive: true });
  }
});

Deno.test("a jump of the clock does not age unsynced data", async () => {
  using clock = new ServerClock();
  using folder = new DataDirectory();
  await using server = await startServer({
    clock,
    flags: ["--persistence", "on", "--data-dir", folder.path, "--fsync", "never"],
  });
  using client = await connect(server.port);
  const ageMs = await until("a write is unsynced", async () => {
    await client.command("SET", "key", "1");
    clock.advance(STEP_MS);
    return await infoNumber(client, "log_unsynced_age_ms");
  }, (ms) => ms > 0);
  assert.ok(ageMs < STEP_MS, `${ageMs} ms`);
});
