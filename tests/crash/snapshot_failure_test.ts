// suite: long
// Snapshots that fail while the server keeps running. INFO must report each failure, because
// monitoring and backups rely on it.

import assert from "node:assert/strict";
import { snapshotName } from "../../src/wal/files/segment.ts";
import { connect, plain } from "../support/clients/resp_client.ts";
import { until } from "../support/polling.ts";
import { startServer } from "../support/servers/server.ts";
import { readInfo } from "../support/servers/server_numbers.ts";

Deno.test("INFO reports a failed first snapshot, a successful one, and a later failure", async () => {
  const dataDir = Deno.makeTempDirSync({ prefix: "mayfly-snapshot-" });
  try {
    const flags = ["--persistence", "on", "--data-dir", dataDir];
    await using server = await startServer({ workers: 1, flags });
    using client = await connect(server.port);
    const status = async () => {
      const info = await readInfo(client);
      assert.equal(info.text("aof_last_bgrewrite_status"), info.text("rdb_last_bgsave_status"));
      return info.text("rdb_last_bgsave_status");
    };
    /** Writes a key, and creates a directory at the path of the next snapshot's file. */
    const block = async (value: string) => {
      assert.equal(plain(await client.command("SET", "a", value)), "+OK");
      await until("it is logged", () => readInfo(client), (info) => {
        return info.number("log_sequence") === Number(value);
      });
      const path = `${dataDir}/${snapshotName(Number(value) + 1)}.tmp`;
      Deno.mkdirSync(path);
      return { [Symbol.dispose]: () => Deno.removeSync(path) };
    };
    assert.equal(await status(), "ok");
    {
      using _blocked = await block("1");
      assert.match(String(plain(await client.command("SAVE"))), /^-ERR .*Is a directory/);
      assert.equal(await status(), "err");
    }
    assert.equal(plain(await client.command("SAVE")), "+OK");
    assert.equal(await status(), "ok");
    {
      using _blocked = await block("2");
      assert.equal(plain(await client.command("BGSAVE")), "+Background saving started");
      await until("the snapshot failed", status, (status) => status === "err");
      // Clients are still served.
      assert.equal(plain(await client.command("SET", "a", "3")), "+OK");
    }
  } finally {
    Deno.removeSync(dataDir, { recursive: true });
  }
});
