// suite: long
// CONFIG SET appendfsync while clients wait for a sync: every reply arrives in time, whatever the
// new policy is.
import assert from "node:assert/strict";
import { DataDirectory } from "../support/servers/data_directory.ts";
import { connect, plain } from "../support/clients/resp_client.ts";
import { startServer } from "../support/servers/server.ts";

const CLIENTS = 8;
const CHANGES = 60;
/** From `always` to each other policy and back, and from `everysec` to `no`. */
const POLICIES = ["always", "no", "always", "everysec", "no"];

Deno.test("no reply is lost or late when appendfsync is changed while clients wait", async () => {
  using data = new DataDirectory();
  await using server = await startServer({ workers: 2, flags: data.flags("always") });
  let isOver = false, replies = 0;
  const write = async (number: number) => {
    using client = await connect(server.port);
    for (let i = 0; !isOver; i++) {
      // Several batches are in flight, and a later one may have a weaker policy than an earlier
      // one.
      const commands = Array.from(
        { length: 40 },
        () => ["SET", `key:${number}`, "v".repeat(i % 2000)],
      );
      for (const reply of await client.pipeline(commands)) assert.equal(plain(reply), "+OK");
      replies += commands.length;
    }
  };
  const change = async () => {
    using client = await connect(server.port);
    for (let i = 0; i < CHANGES; i++) {
      const policy = POLICIES[i % POLICIES.length];
      assert.equal(plain(await client.command("CONFIG", "SET", "appendfsync", policy)), "+OK");
      const before = replies;
      for (let looks = 0; replies === before && looks < 200; looks++) await client.command("PING");
    }
    isOver = true;
  };
  await Promise.all([change(), ...Array.from({ length: CLIENTS }, (_, i) => write(i))]);
});
