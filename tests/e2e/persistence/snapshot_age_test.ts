// suite: long
// Deleted data leaves the disk of a quiet server or cluster after an hour.
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { readdirSync } from "node:fs";
import { setTimeout as delay } from "node:timers/promises";
import { SLOW_POLL_MS } from "../../../src/persistence/compactor_pace.ts";
import { needs } from "../../support/needs.ts";
import { until } from "../../support/polling.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { ask, NodeGroup, untilReply } from "../../support/servers/node_group.ts";
import { type RunningServer, startServer } from "../../support/servers/server.ts";
import { ServerClock } from "../../support/servers/server_clock.ts";
import { readStreams } from "../../support/servers/stream_archive.ts";

const SECRET = "the number of a card";
const HOUR_MS = 3_600_000;
/** Longer than any thread takes to notice the time. */
const NOTICE_MS = 4 * SLOW_POLL_MS;

function pathsIn(directory: string): string[] {
  return readdirSync(directory, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile()).map(({ parentPath, name }) => `${parentPath}/${name}`);
}

/** `storage` is a data directory, or a group's streams. */
async function hasSecret(storage: string | NodeGroup): Promise<boolean> {
  if (typeof storage !== "string") {
    const messages = (await readStreams(storage.urls)).flatMap((stream) => stream.messages);
    return messages.some((each) => Buffer.from(each?.data ?? "", "base64").includes(SECRET));
  }
  try {
    return pathsIn(storage).some((path) => Buffer.from(Deno.readFileSync(path)).includes(SECRET));
  } catch {
    // A file was deleted meanwhile.
    return hasSecret(storage);
  }
}

async function storeAndDelete(server: RunningServer, ...deletion: string[]): Promise<void> {
  await ask(server, "SET", "card", SECRET);
  await ask(server, ...deletion);
  await ask(server, "SET", "kept", "v");
}

async function assertSecretStays(storage: string | NodeGroup): Promise<void> {
  await delay(NOTICE_MS);
  assert.ok(await hasSecret(storage));
}

/** With `clock`, time passes meanwhile, so it does not matter when the server noticed the change. */
async function untilSecretLeaves(storage: string | NodeGroup, clock?: ServerClock): Promise<void> {
  await until("the deleted value has left the storage", async () => {
    clock?.advance(HOUR_MS / 20);
    return !await hasSecret(storage);
  });
}

Deno.test("a new server removes a deleted value from its disk after --snapshot-age", async () => {
  using directory = new DataDirectory();
  using clock = new ServerClock();
  const flags = [...directory.flags("interval"), "--snapshot-age", "2h"];
  await using server = await startServer({ clock, flags });
  assert.deepEqual(await ask(server, "CONFIG", "GET", "snapshot-age"), ["snapshot-age", "7200"]);
  await storeAndDelete(server, "DEL", "card");
  clock.advance(1.9 * HOUR_MS);
  await assertSecretStays(directory.path);
  await untilSecretLeaves(directory.path, clock);
  await server.kill();
  await using restarted = await startServer({ clock, flags });
  assert.deepEqual(await ask(restarted, "MGET", "card", "kept"), [null, "v"]);
});

for (const [deletion, keptHours] of [["DEL card", 1], ["FLUSHDB", 24]] as const) {
  Deno.test(`a restart keeps the age of ${deletion}, which is due after ${keptHours} h`, async () => {
    using directory = new DataDirectory();
    using clock = new ServerClock();
    const options = { clock, flags: directory.flags("interval") };
    {
      await using server = await startServer(options);
      await storeAndDelete(server, ...deletion.split(" "));
    }
    const writtenAt = new Date(clock.nowMs);
    for (const path of pathsIn(directory.path)) Deno.utimeSync(path, writtenAt, writtenAt);
    clock.advance(keptHours * HOUR_MS - 1);
    await using _restarted = await startServer(options);
    await assertSecretStays(directory.path);
    clock.advance(HOUR_MS / 2);
    await untilSecretLeaves(directory.path);
  });
}

Deno.test("restarts keep the times of the first and the latest flush", async () => {
  using directory = new DataDirectory();
  using clock = new ServerClock();
  const flags = directory.flags("interval");
  const writtenAt = new Map<string, Date>();
  for (const hours of [30, 0.5]) {
    {
      await using server = await startServer({ clock, flags: [...flags, "--snapshot-age", "0"] });
      await storeAndDelete(server, "FLUSHDB");
    }
    for (const path of pathsIn(directory.path)) {
      const time = writtenAt.getOrInsert(path, new Date(clock.nowMs));
      Deno.utimeSync(path, time, time);
    }
    clock.advance(hours * HOUR_MS);
  }
  await using _restarted = await startServer({ clock, flags });
  await assertSecretStays(directory.path);
  clock.advance(HOUR_MS / 2);
  await untilSecretLeaves(directory.path);
});

Deno.test("a cluster", needs("nats-server"), async (test) => {
  await using group = await NodeGroup.start();
  using clock = new ServerClock();
  group.clock = clock;
  const [first, second] = await group.addPair();

  await test.step("removes a deleted value from JetStream after an hour", async () => {
    await storeAndDelete(first, "DEL", "card");
    clock.advance(HOUR_MS - 1);
    await assertSecretStays(group);
    clock.advance(1);
    await untilSecretLeaves(group);
  });

  await test.step("keeps a flush for a day, also after a failover", async () => {
    await storeAndDelete(first, "FLUSHALL");
    await group.stop(first);
    await group.primary([second]);
    clock.advance(23 * HOUR_MS);
    await assertSecretStays(group);
    await untilSecretLeaves(group, clock);
    await untilReply(await group.add(), /^,v$/, "MGET", "card", "kept");
  });
});
