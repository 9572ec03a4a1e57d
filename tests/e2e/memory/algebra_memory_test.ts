// suite: long
// Set and sorted-set operations need memory for their result, and little beyond it.
import assert from "node:assert/strict";
import { needsLinux } from "../../support/needs.ts";
import { connect, plain } from "../../support/clients/resp_client.ts";
import { startServer } from "../../support/servers/server.ts";

const MEMBERS = 30_000, MEMBER_BYTES = 2_000, PER_COMMAND = 100;
const DATA_BYTES = MEMBERS * MEMBER_BYTES;

function peakBytes(pid: number): number {
  const status = Deno.readTextFileSync(`/proc/${pid}/status`);
  return Number(/^VmHWM:\s+(\d+) kB$/m.exec(status)![1]) * 1024;
}

Deno.test({
  name: "set and sorted-set operations do not copy their sources",
  ...needsLinux("/proc"),
  async fn() {
    const flags = ["--maxmemory", "256mb", "--maxmemory-policy", "noeviction"];
    await using server = await startServer({ workers: 1, flags });
    using client = await connect(server.port, { timeoutMs: 60_000 });
    // Touches all of the store's memory, so that whatever the process adds later is outside it.
    for (
      let i = 0;
      plain(await client.command("SETRANGE", `${i}`, "4000000", "x")) === 4_000_001;
      i++
    );
    await client.command("FLUSHALL");
    for (let from = 0; from < MEMBERS; from += PER_COMMAND) {
      const names = Array.from({ length: PER_COMMAND }, (_, i) => `${from + i}`);
      const padded = names.map((name) => name.padEnd(MEMBER_BYTES));
      await client.command("SADD", "s", ...padded);
      await client.command("ZADD", "z", ...padded.flatMap((name, i) => [names[i], name]));
    }
    const beforeBytes = peakBytes(server.pid);
    for (
      const line of [
        "ZUNIONSTORE out 2 z s WEIGHTS -1 1",
        "ZINTERSTORE out 2 z s",
        "ZDIFFSTORE out 2 z none",
        "ZINTERCARD 2 z s",
        "ZRANGESTORE out z 0 -1",
        "SINTERSTORE out s s",
        "SDIFFSTORE out s none",
      ]
    ) {
      await client.command("DEL", "out");
      assert.equal(plain(await client.command(...line.split(" "))), MEMBERS, line);
      const addedBytes = peakBytes(server.pid) - beforeBytes;
      assert.ok(addedBytes < DATA_BYTES * 0.8, `${line} added ${addedBytes} bytes`);
    }
  },
});
