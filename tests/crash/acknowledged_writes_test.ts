// Without a sync, a write is in the WAL file before its reply, however the client sent it.
import assert from "node:assert/strict";
import { connect, encodeCommand, plain } from "../support/clients/resp_client.ts";
import { until } from "../support/polling.ts";
import { DataDirectory, wholeState } from "../support/servers/data_directory.ts";
import { startServer } from "../support/servers/server.ts";
import { infoNumber } from "../support/servers/server_numbers.ts";

const ROUNDS = 10;

/** Whether the end of the newest segment contains the text. */
function isLogged({ path }: DataDirectory, text: string): boolean {
  const names = Array.from(Deno.readDirSync(path), ({ name }) => name);
  const newest = names.filter((name) => /^wal-.*\.log$/.test(name)).sort().at(-1);
  using file = Deno.openSync(`${path}/${newest}`);
  const end = new Uint8Array(Math.min(1024, file.statSync().size));
  file.seekSync(-end.length, Deno.SeekMode.End);
  file.readSync(end);
  return new TextDecoder().decode(end).includes(text);
}

for (const [fsync, workers] of [["interval", 2], ["never", 1]] as const) {
  Deno.test(`under --fsync ${fsync}, a write reaches the file before its reply`, async () => {
    using data = new DataDirectory();
    await using server = await startServer({ workers, flags: data.flags(fsync) });
    using client = await connect(server.port);
    using other = await connect(server.port);
    using subscriber = await connect(server.port);
    await client.command("CONFIG", "SET", "auto-aof-rewrite-percentage", "0");
    await subscriber.command("SUBSCRIBE", "news");
    const overHttp = async (...command: string[]) => {
      const response = await fetch(`http://127.0.0.1:${server.httpPort}/v1/command`, {
        method: "POST",
        headers: { "content-type": "application/json" },
        body: JSON.stringify(command),
      });
      assert.equal(response.status, 200, await response.text());
    };
    const move = ["BLMOVE", "from", "to", "LEFT", "LEFT", "0"];
    await other.send(encodeCommand(["CLIENT", "REPLY", "OFF"]));
    const unblock = async (blocked: Promise<unknown>, value: string) => {
      await until("a client is blocked", async () => {
        using witness = await connect(server.port);
        return await infoNumber(witness, "blocked_clients");
      });
      await other.send(encodeCommand(["LPUSH", "from", value]));
      await blocked;
    };
    const writes: Record<string, (value: string) => Promise<unknown>> = {
      plain: (value) => client.command("SET", "k", value),
      large: (value) => client.command("SET", "k", value.padStart(100_000)),
      huge: (value) => client.command("SET", "k", value.padStart(2_500_000)),
      transaction: (value) => client.pipeline([["MULTI"], ["HSET", "h", "f", value], ["EXEC"]]),
      script: (value) => client.command("EVAL", "redis.call('set', 'k', ARGV[1])", "0", value),
      published: (value) => client.pipeline([["SET", "k", value], ["PUBLISH", "news", "k"]]),
      unblocked: (value) => unblock(client.command(...move), value),
      http: (value) => overHttp("SET", "k", value),
      "unblocked http": (value) => unblock(overHttp(...move), value),
    };
    for (const [kind, write] of Object.entries(writes)) {
      for (let i = 0; i < ROUNDS; i++) {
        await write(`${kind} ${i}`);
        assert.ok(isLogged(data, `${kind} ${i}`), `${kind} ${i}`);
      }
    }

    if (fsync === "interval") {
      const unsynced = () => infoNumber(client, "aof_buffer_length");
      await until("the workers' writes are synced", unsynced, (bytes) => bytes === 0);
    }

    const state = await wholeState(server.port);
    await client.command("SET", "last", "kept");
    await server.kill();
    await using restarted = await startServer({ workers, flags: data.flags(fsync) });
    using reader = await connect(restarted.port);
    assert.equal(plain(await reader.command("GETDEL", "last")), "kept");
    assert.deepEqual(await wholeState(restarted.port), state);
  });
}
