// Runs a released server to write a fixture for tests/fixtures. The fixture is a data directory, or
// the JetStream streams of two clusters if its name ends in .gz. It writes the cases of the last
// entry of RELEASES.
//
//   deno run -A tests/release/release_fixture.ts CHECKOUT_OF_THE_RELEASE tests/fixtures/release-X.Y.Z
//   deno run -A tests/release/release_fixture.ts CHECKOUT_OF_THE_RELEASE tests/fixtures/release-X.Y.Z-jetstream.json.gz

import assert from "node:assert/strict";
import { resolve } from "node:path";
import { until } from "../support/polling.ts";
import { ask, fill, groupsOf, NodeGroup } from "../support/servers/node_group.ts";
import {
  clusterCase,
  RELEASES,
  writeDataset,
  WRITER_FLAGS,
} from "../support/data/release_dataset.ts";
import { connect } from "../support/clients/resp_client.ts";
import { startServer } from "../support/servers/server.ts";
import { saveStreams } from "../support/servers/stream_archive.ts";

const RELEASE = RELEASES.at(-1)!;

async function writeDirectory(mainPath: string, directory: string): Promise<void> {
  await Deno.mkdir(directory); // Fails if it exists: a fixture is never rewritten.
  {
    const flags = ["--persistence", "on", "--data-dir", directory, "--maxmemory", "256mb"];
    await using server = await startServer({
      mainPath,
      workers: 1,
      flags: [...flags, ...WRITER_FLAGS],
    });
    using client = await connect(server.port);
    await writeDataset(client, RELEASE);
  }
  for (const { name } of [...Deno.readDirSync(directory)]) {
    if (!/\.(?:mfs|log)$/.test(name)) await Deno.remove(`${directory}/${name}`);
  }
}

async function writeStreams(mainPath: string, path: string): Promise<void> {
  await using group = await NodeGroup.start();
  group.mainPath = mainPath;
  const first = await group.primary([await group.add(...WRITER_FLAGS)]);
  {
    using client = await connect(first.port);
    await client.pipeline(clusterCase("snapshot").create);
    await writeDataset(client, RELEASE);
    await client.pipeline(clusterCase("wal").create);
  }
  // A graceful stop ends the log with a resignation.
  await group.stop(first);
  // One migration is in the source's snapshot, and one only in the logs.
  const [source] = await Promise.all(
    ["1", "2"].map((number) => group.add("--cluster-name", "sharded", "--cluster-group", number)),
  );
  await fill(await group.primary([source]), "key", 200);
  for (const [slots, all] of [["0-999", "0-999"], ["1000-1999", "0-1999"]]) {
    assert.equal(await ask(source, "SAVE"), "+OK");
    assert.equal(await ask(source, "CLUSTER", "GIVE", "2", slots), "+OK");
    await until(
      "the slots move",
      async () => (await groupsOf(source)).includes(`2: ${all}`),
    );
    await new Promise((resolve) => setTimeout(resolve, 1000));
  }
  for (const node of [...group.nodes]) await group.kill(node);
  await saveStreams(group.urls, path);
}

if (Deno.args.length !== 2) {
  console.error("usage: release_fixture.ts CHECKOUT NEW_DIRECTORY_OR_FILE");
  Deno.exit(2);
}
const [checkout, target] = Deno.args.map((path) => resolve(path));
await (target.endsWith(".gz") ? writeStreams : writeDirectory)(`${checkout}/src/main.ts`, target);
