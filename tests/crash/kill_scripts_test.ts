// suite: long
// Scripts across a kill: the changes of each run are recovered completely or not at all.
import assert from "node:assert/strict";
import { DataDirectory } from "../support/servers/data_directory.ts";
import { connect, plain } from "../support/clients/resp_client.ts";
import { startServer } from "../support/servers/server.ts";
import { until } from "../support/polling.ts";

const KEYS = 200;
const ROUNDS = 3;
const RUNS_MIN = 20;
const SCRIPT = `for i = 1, ${KEYS} do redis.call("set", "k" .. i, ARGV[1]) end`;

Deno.test("after a kill, all keys that a script writes have the value of the same run", async () => {
  using data = new DataDirectory();
  const flags = data.flags("interval");
  const server = await startServer({ workers: 2, flags });
  let current = server;
  try {
    for (let round = 0; round < ROUNDS; round++) {
      using client = await connect(current.port);
      let run = 0;
      const writing = (async () => {
        for (;; run++) await client.command("EVAL", SCRIPT, "0", `${round}:${run}`);
      })().catch(() => {});
      await until("enough scripts have run", () => run >= RUNS_MIN + round);
      await current.kill();
      await writing;
      current = await startServer({ workers: 2, flags });
      using reader = await connect(current.port);
      const names = Array.from({ length: KEYS }, (_, i) => `k${i + 1}`);
      const values = plain(await reader.command("MGET", ...names)) as string[];
      assert.equal(new Set(values).size, 1, JSON.stringify(values));
      assert.match(values[0], new RegExp(`^${round}:`));
      assert.ok(Number(values[0].split(":")[1]) >= run - 1, "an acknowledged run is lost");
    }
  } finally {
    await current.kill();
  }
});

Deno.test("function libraries and their deletion survive a kill, from the WAL and from a snapshot", async () => {
  using data = new DataDirectory();
  const flags = data.flags("always"),
    library = (name: string, reply: string) =>
      `#!lua name=${name}\nredis.register_function('${name}', function() return '${reply}' end)`;
  let current = await startServer({ workers: 2, flags });
  const restart = async () => {
    await current.kill();
    current = await startServer({ workers: 2, flags });
  };
  const call = async (name: string) => {
    using client = await connect(current.port);
    return plain(await client.command("FCALL", name, "0"));
  };
  try {
    {
      using client = await connect(current.port);
      for (const name of ["kept", "changed", "removed"]) {
        assert.equal(plain(await client.command("FUNCTION", "LOAD", library(name, "1"))), name);
      }
    }
    await restart();
    assert.equal(await call("kept"), "1");
    {
      using client = await connect(current.port);
      assert.equal(plain(await client.command("SAVE")), "+OK");
      await client.command("FUNCTION", "LOAD", "REPLACE", library("changed", "2"));
      await client.command("FUNCTION", "DELETE", "removed");
    }
    for (let round = 0; round < 2; round++) {
      await restart();
      assert.deepEqual([await call("kept"), await call("changed")], ["1", "2"]);
      assert.equal(await call("removed"), "-ERR Function not found");
      using client = await connect(current.port);
      assert.equal(plain(await client.command("SAVE")), "+OK");
    }
    using client = await connect(current.port);
    await client.command("FUNCTION", "FLUSH");
    await restart();
    assert.equal(await call("kept"), "-ERR Function not found");
  } finally {
    await current.kill();
  }
});
