// Has a released server write a data directory for tests/fixtures:
//
//   deno run -A tools/release_fixture.ts CHECKOUT_OF_THE_RELEASE tests/fixtures/release-X.Y.Z

import assert from "node:assert/strict";
import { resolve } from "node:path";
import {
  checkDataset,
  type Placement,
  selectPlacement,
  storedCases,
} from "../tests/support/release_dataset.ts";
import { connect, ErrorReply, plain, type RespClient } from "../tests/support/resp_client.ts";
import { startServer } from "../tests/support/server.ts";

async function write(client: RespClient, placement: Placement, ...parts: ("create" | "change")[]) {
  await selectPlacement(client, placement);
  for (const [name, stored] of Object.entries(storedCases(placement))) {
    for (const reply of await client.pipeline(parts.flatMap((part) => stored[part]))) {
      if (reply instanceof ErrorReply) throw new Error(`${name}: ${reply.text}`);
    }
  }
}

if (Deno.args.length !== 2) {
  console.error("usage: release_fixture.ts CHECKOUT NEW_DIRECTORY");
  Deno.exit(2);
}
const [checkout, directory] = Deno.args.map((path) => resolve(path));
await Deno.mkdir(directory); // Fails if it exists: a fixture is never rewritten.
{
  await using server = await startServer({
    mainPath: `${checkout}/src/main.ts`,
    workers: 1,
    flags: ["--persistence", "on", "--data-dir", directory, "--maxmemory", "256mb"],
  });
  using client = await connect(server.port);
  await write(client, "snapshot", "create", "change");
  await write(client, "split", "create");
  assert.equal(plain(await client.command("SAVE")), "+OK");
  await write(client, "split", "change");
  await write(client, "wal", "create", "change");
  await checkDataset(client);
}
for (const { name } of [...Deno.readDirSync(directory)]) {
  if (!/\.(?:mfs|log)$/.test(name)) await Deno.remove(`${directory}/${name}`);
}
