// suite: long
// Stream state that Redis 8 introduced survives a crash and a snapshot, and moves through DUMP and RESTORE both ways.
import assert from "node:assert/strict";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { needsReference, startReference } from "../../support/servers/redis_server.ts";
import { connect, plain, type RespClient } from "../../support/clients/resp_client.ts";
import { startServer } from "../../support/servers/server.ts";

const HISTORY = `
  XADD s 4102444800000 f v; XADD s IDMP p 0 * f v; XCFGSET s IDMP-MAXSIZE 2 IDMP-DURATION 500
  XADD s IDMP p 1 * f v; XADD s IDMP p 2 * f v; XADD s IDMP p 3 * f v; XADD s IDMP p 3 * f v; XADD s IDMP q 1 * f v
  XADD s * f v; XADD s * f v; XGROUP CREATE s g 0; XGROUP CREATE s h 0; XGROUP CREATECONSUMER s g silent
  XREADGROUP GROUP g a STREAMS s >; XREADGROUP GROUP h a STREAMS s >; XTRIM s MAXLEN 7 DELREF
  XNACK s g FATAL IDS 1 4102444800000-1; XNACK s g SILENT IDS 1 4102444800000-2
  XREADGROUP GROUP g b COUNT 1 CLAIM 900000 STREAMS s >; XACKDEL s g DELREF IDS 1 4102444800000-3
  XACK s g 4102444800000-5; XACK s h 4102444800000-5; XTRIM s MAXLEN 0 ACKED; XNACK s h FATAL IDS 1 4102444800000-6
`.trim().split(/\s*(?:\n|;)\s*/).map((line) => line.split(" "));

async function stateOf(client: RespClient, key = "s"): Promise<unknown[]> {
  const info = plain(
    await client.command("XINFO", "STREAM", key, "FULL", "COUNT", "0"),
  ) as unknown[];
  // Without the size of Redis's radix tree.
  return info.toSpliced(2, 4);
}

async function assertDeduplicates(client: RespClient, key = "s"): Promise<void> {
  assert.equal(
    plain(await client.command("XADD", key, "IDMP", "p", "2", "*", "f", "v")),
    "4102444800000-3",
  );
}

Deno.test("released entries, active times and producers survive a crash after WAITAOF, and a snapshot", async () => {
  using data = new DataDirectory();
  let expected: unknown[] = [];
  for (const step of ["write", "replay", "snapshot"]) {
    await using server = await startServer({ workers: 2, flags: data.flags("never") });
    using client = await connect(server.port);
    if (step === "write") await client.pipeline(HISTORY);
    else assert.deepEqual(await stateOf(client), expected, step);
    await assertDeduplicates(client);
    expected = await stateOf(client);
    const [, synced] = await client.pipeline([["SET", "k", step], ["WAITAOF", "1", "0", "0"]]);
    assert.deepEqual(synced, [1, 0]);
    if (step === "replay") await client.command("SAVE");
    await server.kill();
  }
});

Deno.test({
  name: "a stream with Redis 8's state moves to Redis 8.8 and back without loss",
  ...needsReference(),
  async fn() {
    await using redis = await startReference();
    await using mayfly = await startServer({ workers: 1 });
    using theirs = await connect(redis.port), ours = await connect(mayfly.port);
    for (const [from, to] of [[theirs, ours], [ours, theirs]]) {
      await from.pipeline(HISTORY);
      const payload = await from.command("DUMP", "s") as Uint8Array;
      assert.equal(plain(await to.command("RESTORE", "copy", "0", payload)), "+OK");
      assert.deepEqual(await stateOf(to, "copy"), await stateOf(from));
      await assertDeduplicates(to, "copy");
    }
  },
});
