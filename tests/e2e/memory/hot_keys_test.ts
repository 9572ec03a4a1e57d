// suite: long
// Real servers and cluster nodes keep their access data, and all their keys, over a restart.
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { connect } from "../../support/clients/resp_client.ts";
import { needs } from "../../support/needs.ts";
import { until } from "../../support/polling.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { ask, fill, NodeGroup } from "../../support/servers/node_group.ts";
import { type RunningServer, startServer } from "../../support/servers/server.ts";
import { infoNumber } from "../../support/servers/server_numbers.ts";

const LFU = "--maxmemory-policy allkeys-lfu --lfu-log-factor 0 --lfu-decay-time 0".split(" ");

/** Uses a key, and returns its LFU counter. */
async function use(server: RunningServer): Promise<unknown> {
  await ask(server, "SET", "hot", "1", "NX");
  await ask(server, "TOUCH", ...Array(20).fill("hot"));
  return ask(server, "OBJECT", "FREQ", "hot");
}

/** Waits for two periodic saves, because the first may have begun earlier. */
async function untilSaved(server: RunningServer, data: DataDirectory): Promise<void> {
  const path = `${data.path}/access.mfa`;
  for (const key of ["first", "second"]) {
    if (existsSync(path)) Deno.removeSync(path);
    await ask(server, "SET", key, "1");
    await until("the access file is written", () => existsSync(path));
  }
}

Deno.test("LFU counters survive a shutdown, and kill -9 with or without SAVE", async () => {
  using data = new DataDirectory();
  let frequency: unknown = null;
  for (const ending of ["stop", "save", "wait", "stop"]) {
    await using server = await startServer({
      workers: 1,
      flags: [...data.flags("interval"), ...LFU],
    });
    assert.equal(await ask(server, "OBJECT", "FREQ", "hot"), frequency);
    frequency = await use(server);
    if (ending === "save") await ask(server, "SAVE");
    if (ending === "wait") await untilSaved(server, data);
    if (ending !== "stop") await server.kill();
  }
});

Deno.test("a full cluster node keeps its keys and LFU counters at a cold start", {
  ...needs("nats-server"),
}, async () => {
  using data = new DataDirectory();
  await using group = await NodeGroup.start();
  const start = async (maxmemory: string): Promise<RunningServer> =>
    group.primary([await group.add("--data-dir", data.path, "--maxmemory", maxmemory, ...LFU)]);
  let node = await start("16mb");
  await use(node);
  await fill(node, "key", 8000, 3000);
  for (const isKilled of [true, false]) {
    const frequency = await use(node);
    if (isKilled) await untilSaved(node, data);
    else await ask(node, "SAVE");
    const count = await ask(node, "DBSIZE");
    await (isKilled ? group.kill(node) : group.stop(node));
    // The slightly lower limit stands for keys that happen to take more pages than before.
    node = await start("16128kb");
    assert.equal(await ask(node, "OBJECT", "FREQ", "hot"), frequency);
    // Background eviction has had many turns by the first periodic save.
    Deno.removeSync(`${data.path}/access.mfa`);
    await until("the access file is written", () => existsSync(`${data.path}/access.mfa`));
    using client = await connect(node.port);
    assert.equal(await infoNumber(client, "evicted_keys"), 0);
    assert.equal(await ask(node, "DBSIZE"), count);
  }
});
