// suite: long
// Data directories written by released versions load intact, with every data type, functions,
// search indexes and soft TTLs in both the snapshot and the WAL. tests/release/release_fixture.ts adds one.

import assert from "node:assert/strict";
import { EFFECT_KINDS } from "../../../src/wal/effect_kinds.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { copyFixture } from "../../support/data/fixture_files.ts";
import {
  checkDataset,
  RELEASES,
  writeDataset,
  WRITER_FLAGS,
} from "../../support/data/release_dataset.ts";
import { connect, plain } from "../../support/clients/resp_client.ts";
import { runMayfly, startServer } from "../../support/servers/server.ts";
import { infoNumber } from "../../support/servers/server_numbers.ts";

function copyOf(release: string): DataDirectory {
  const directory = new DataDirectory();
  copyFixture(`release-${release}`, directory.path);
  return directory;
}

for (const release of RELEASES) {
  Deno.test(`the data of release ${release} loads intact, and again after a new snapshot`, async () => {
    using directory = copyOf(release);
    for (const workers of [2, 1]) {
      await using server = await startServer({ workers, flags: directory.flags("interval") });
      using client = await connect(server.port);
      await checkDataset(client, release);
      assert.equal(plain(await client.command("SAVE")), "+OK");
    }
  });

  Deno.test(`wal verify accepts the data of release ${release}`, async () => {
    using directory = copyOf(release);
    const { code, stdout, stderr } = await runMayfly(["wal", "verify", directory.path]);
    assert.equal(code, 0, stdout + stderr);
    assert.match(stdout, /snapshot-\w+\.mfs[^]*wal-\w+\.log/);
  });
}

Deno.test("the rows that 0.10.0 has packed stay packed", async () => {
  using directory = copyOf("0.10.0");
  await using server = await startServer({ workers: 1, flags: directory.flags("interval") });
  using client = await connect(server.port);
  // There are 30 rows of each of six forms. The first few precede the sharing of their names.
  const packedCount = await infoNumber(client, "packed_hashes");
  assert.ok(packedCount > 5 * 30, `${packedCount} rows are packed`);
});

Deno.test("the absent names in a snapshot of 0.10.0 stay absent without shared names", async () => {
  using directory = copyOf("0.10.0");
  const flags = [...directory.flags("interval"), "--hash-share-names", "no"];
  await using server = await startServer({ workers: 1, flags });
  using client = await connect(server.port);
  await checkDataset(client, "0.10.0");
});

Deno.test("the fixture of 0.11.0 has blocks of rows in its snapshot and its WAL", async () => {
  using directory = copyOf("0.11.0");
  const { stdout } = await runMayfly(["wal", "dump", directory.path], { outputCharsMax: 1 << 24 });
  const inSnapshot = stdout.trimEnd().split("\n").map((line) => JSON.parse(line))
    .filter(({ effect }) => effect === "setHashes").map(({ sequence }) => sequence === 0);
  assert.deepEqual(new Set(inSnapshot), new Set([true, false]));
});

Deno.test("the next release's data has every effect, and loads intact", async () => {
  using directory = new DataDirectory();
  const flags = directory.flags("interval");
  {
    await using writer = await startServer({ workers: 1, flags: [...flags, ...WRITER_FLAGS] });
    using client = await connect(writer.port);
    await writeDataset(client, "next");
  }
  const { stdout } = await runMayfly(["wal", "dump", directory.path], { outputCharsMax: 1 << 24 });
  const lines = stdout.trimEnd().split("\n").map((line) => JSON.parse(line));
  const missing = Object.values(EFFECT_KINDS).map((kind) => kind!.name)
    .filter((name) => !lines.some(({ effect }) => effect === name));
  assert.deepEqual(missing, []);
  for (const name of ["deadlines", "setHashes"]) {
    // Effects of the snapshot have sequence 0.
    const inSnapshot = lines.filter(({ effect }) => effect === name)
      .map(({ sequence }) => sequence === 0);
    assert.deepEqual(new Set(inSnapshot), new Set([true, false]), name);
  }
  await using server = await startServer({ workers: 2, flags });
  using client = await connect(server.port);
  await checkDataset(client, "next");
});
