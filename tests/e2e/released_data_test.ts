// Data directories written by released versions load intact, with every data type, functions,
// search indexes and soft TTLs in both the snapshot and the WAL. tools/release_fixture.ts adds one.

import assert from "node:assert/strict";
import { DataDirectory } from "../support/data_directory.ts";
import { checkDataset } from "../support/release_dataset.ts";
import { connect, plain } from "../support/resp_client.ts";
import { ROOT } from "../support/serve_task.ts";
import { runMayfly, startServer } from "../support/server.ts";

const RELEASES = ["0.1.0"];

function copyOf(release: string): DataDirectory {
  const fixture = `${ROOT}tests/fixtures/release-${release}`, directory = new DataDirectory();
  for (const { name } of Deno.readDirSync(fixture)) {
    Deno.copyFileSync(`${fixture}/${name}`, `${directory.path}/${name}`);
  }
  return directory;
}

for (const release of RELEASES) {
  Deno.test(`the data of release ${release} loads intact, and again after a new snapshot`, async () => {
    using directory = copyOf(release);
    for (const workers of [2, 1]) {
      await using server = await startServer({ workers, flags: directory.flags("interval") });
      using client = await connect(server.port);
      await checkDataset(client);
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
