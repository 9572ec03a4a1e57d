// Every released format version stays readable. The directories are tests/fixtures/data-v<version>.
//
// The first has a snapshot, then a WAL with every kind of effect. A new version adds a copy to which
// its server has appended the new effects. Existing directories never change.
import assert from "node:assert/strict";
import { DirectoryDisk } from "../../../src/wal/disk/disk.ts";
import { recover } from "../../../src/wal/recovery/recovery.ts";
import { LATEST_FILE_VERSION } from "../../../src/wal/files/segment.ts";
import { copyFixture } from "../../support/data/fixture_files.ts";
import { StateModel } from "../../support/engine/log_maker.ts";
import { connect, plain } from "../../support/clients/resp_client.ts";
import { ROOT } from "../../support/servers/serve_task.ts";
import { startServer } from "../../support/servers/server.ts";

const FIXTURES = `${ROOT}tests/fixtures`;
const VERSIONS = [1, 2, 3];
const MOMENT_MS = 2 ** 42;
const LARGE = Uint8Array.from({ length: 20_000 }, (_, i) => i === 0 ? 1 : i === 19_999 ? 122 : 0);
/** Database and key, value, moment. */
const ENTRIES: readonly (readonly [string, string | Uint8Array, number])[] = [
  ["0:before", "snapshot", MOMENT_MS + 1],
  ["0:binary", new Uint8Array([255, 0, 254]), 0],
  ["0:came", "y", 0],
  ["0:count", "42", 0],
  ["0:large", LARGE, 0],
  ["0:lasts", "v", 0],
  ["0:one", "1", 0],
  ["0:text", "é 😀", 0],
  ["0:two", "2", 0],
  ["3:third", "3", 0],
  ["4:fourth", "again", 0],
];
/** From version 2 on: a document that was renamed, patched, and moved to database 9. */
const DOCUMENT = { n: 42, text: "x".repeat(66_000) };
/** From version 3 on: rows in database 10, from blocks with each kind of cell and trailer. */
const ROWS = [
  ["single", "0.1", "double", `${1 / 3}`, "integer", "-7", "text", "t".repeat(300)],
  ["double", "0.5", "integer", "8", "text", "u", "single", "2.5"],
];
/** SWAPDB 3 7: what lies in 3 is found in 7. */
const TABLE = [0, 1, 2, 7, 4, 5, 6, 3, 8, 9, 10, 11, 12, 13, 14, 15];

Deno.test("every format version has a fixture directory, including the current one", () => {
  const found = Array.from(Deno.readDirSync(FIXTURES)).filter(({ name }) => /^data-v/.test(name));
  assert.deepEqual(
    found.map(({ name }) => name).sort(),
    VERSIONS.map((version) => `data-v${version}`),
  );
  assert.ok(VERSIONS.includes(LATEST_FILE_VERSION));
});

Deno.test("recover() reads the directory of format version 1, whole", () => {
  const model = new StateModel();
  const result = recover(new DirectoryDisk(`${FIXTURES}/data-v1`), model);
  assert.ok("ok" in result, JSON.stringify(result));
  assert.ok(result.ok.snapshotName !== null && result.ok.records > 0 && result.ok.isClosed);
  const found = [...model.entries].map(([name, { value, expiresAtMs }]) =>
    [name, value, expiresAtMs] as const
  ).sort(([a], [b]) => a < b ? -1 : 1);
  const bytes = (value: string | Uint8Array) =>
    typeof value === "string" ? new TextEncoder().encode(value) : value;
  assert.deepEqual(found, ENTRIES.map(([name, value, at]) => [name, bytes(value), at]));
  assert.deepEqual([...model.table ?? []], TABLE);
});

for (const version of VERSIONS) {
  Deno.test(`a server starts from the directory of format version ${version}`, async () => {
    const dataDir = await Deno.makeTempDir();
    copyFixture(`data-v${version}`, dataDir);
    {
      await using server = await startServer({
        workers: 1,
        flags: ["--persistence", "on", "--data-dir", dataDir],
      });
      using client = await connect(server.port);
      for (const [name, value, expiresAtMs] of ENTRIES) {
        const [database, key] = name.split(":");
        await client.command("SELECT", String(TABLE[Number(database)]));
        if (typeof value === "string") assert.equal(plain(await client.command("GET", key)), value);
        else assert.equal(plain(await client.command("STRLEN", key)), value.length);
        const moment = plain(await client.command("PEXPIRETIME", key));
        assert.equal(Number(moment), expiresAtMs === 0 ? -1 : expiresAtMs, name);
      }
      assert.equal(plain(await client.command("DBSIZE")), 1);
      if (version >= 2) {
        await client.command("SELECT", "9");
        assert.equal(plain(await client.command("JSON.GET", "document")), JSON.stringify(DOCUMENT));
      }
      if (version >= 3) {
        await client.command("SELECT", "10");
        const replies = await client.pipeline([
          ...["a", "b", "c"].map((key) => ["HGETALL", key]),
          ["HPEXPIRETIME", "c", "FIELDS", "2", "text", "single"],
          ["PEXPIRETIME", "c"],
        ]);
        assert.deepEqual(plain(replies), [...ROWS, ROWS[1], [MOMENT_MS, -1], MOMENT_MS + 1]);
      }
    }
    await Deno.remove(dataDir, { recursive: true });
  });
}
