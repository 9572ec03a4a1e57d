// suite: long
// Clients hold all of the server's file descriptors, but the WAL and snapshots can still open their
// files.

import assert from "node:assert/strict";
import { needs, needsAll, needsLinux } from "../support/needs.ts";
import { connect, plain, type RespClient } from "../support/clients/resp_client.ts";
import { until } from "../support/polling.ts";
import { startServer } from "../support/servers/server.ts";

/** The number of extra clients that are waiting for a descriptor to become free. */
const CLIENTS_WAITING = 20;
const SNAPSHOTS = 5;

function openFiles(pid: number): number[] {
  return Array.from(Deno.readDirSync(`/proc/${pid}/fd`)).map(({ name }) => Number(name));
}

for (const fsync of ["always", "interval"]) {
  Deno.test({
    name: `the WAL and snapshots work while clients hold all descriptors, under --fsync ${fsync}`,
    ...needsAll(needsLinux("/proc"), needs("prlimit")),
    fn: async () => {
      const dataDir = Deno.makeTempDirSync({ prefix: "mayfly-files-" });
      const flags = ["--persistence", "on", "--data-dir", dataDir, "--fsync", fsync];
      const server = await startServer({ workers: 1, flags });
      const clients: RespClient[] = [];
      try {
        using client = await connect(server.port);
        assert.equal(plain(await client.command("SET", "a", "1")), "+OK");
        // This starts the snapshot thread.
        assert.equal(plain(await client.command("SAVE")), "+OK");
        // Lower the limit at run time, because a server that starts with a low limit accepts fewer
        // clients.
        const open = openFiles(server.pid), limit = Math.max(...open) + 1;
        const args = ["--pid", String(server.pid), `--nofile=${limit}:${limit}`];
        assert.ok(new Deno.Command("prlimit", { args }).outputSync().success);
        const count = limit - open.length + CLIENTS_WAITING;
        for (let i = 0; i < count; i++) clients.push(await connect(server.port));
        const allAreTaken = () =>
          until("none is left", () => openFiles(server.pid).length, (open) => open === limit);
        await allAreTaken();
        for (let i = 0; i < SNAPSHOTS; i++) {
          // Each snapshot starts a new segment.
          assert.equal(plain(await client.command("SAVE")), "+OK", `snapshot ${i}`);
          assert.equal(plain(await client.command("SET", "a", String(i))), "+OK", `write ${i}`);
        }
        await allAreTaken();
        await server.kill();
        await using again = await startServer({ workers: 1, flags });
        using reader = await connect(again.port);
        if (fsync === "always") {
          assert.equal(plain(await reader.command("GET", "a")), String(SNAPSHOTS - 1));
        }
      } finally {
        for (const client of clients) client.close();
        await server.kill();
        Deno.removeSync(dataDir, { recursive: true });
      }
    },
  });
}
