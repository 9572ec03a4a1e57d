// suite: test, alone
// A client that never pauses must not starve the others.
import assert from "node:assert/strict";
import { overtakingBytes } from "../../support/clients/flood.ts";
import { connect, encodeCommand } from "../../support/clients/resp_client.ts";
import { startServer } from "../../support/servers/server.ts";
import { untilInfo } from "../../support/servers/server_numbers.ts";

const MIB = 2 ** 20;
const OK_BYTES = "+OK\r\n".length;
/** The most bytes of commands that run, and of a value that are copied, in a few time slices. */
const COMMANDS_BYTES_MAX = 2 * MIB, VALUE_BYTES_MAX = 8 * MIB;
/** Replies count as sent once the kernel has them. Linux buffers up to 4 + 32 MiB. */
const KERNEL_BYTES_MAX = 36 * MIB;

Deno.test("a busy client does not starve the other clients of its worker", async (t) => {
  const flags = ["--maxmemory", "1gb", "--enable-debug-command", "yes"];
  await using server = await startServer({ workers: 1, flags });
  const assertFair = async (requests: Uint8Array, replyBytes: number, bytesMax: number) => {
    const bytes = Math.max(...await overtakingBytes(server.port, requests, replyBytes));
    assert.ok(bytes < bytesMax, `${bytes} bytes overtook another client's command`);
  };

  await t.step("a long pipeline", async () => {
    const count = 250_000, set = `*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$100\r\n${"x".repeat(100)}\r\n`;
    const requests = new TextEncoder().encode(set.repeat(count));
    await assertFair(requests, count * OK_BYTES, COMMANDS_BYTES_MAX);
  });

  await t.step("the upload and download of a large value", async () => {
    const value = new Uint8Array(64 * MIB), get = encodeCommand(["GET", "large"]);
    await assertFair(encodeCommand(["SET", "large", value]), OK_BYTES, VALUE_BYTES_MAX);
    const replyBytes = `$${value.length}\r\n\r\n`.length + value.length;
    await assertFair(get, replyBytes, KERNEL_BYTES_MAX + VALUE_BYTES_MAX);
  });

  await t.step("a pipeline of slow commands", async () => {
    using slow = await connect(server.port), other = await connect(server.port);
    const count = 20;
    // The first batches are slow, and after a slow batch every command is timed anyway.
    for (let i = 0; i < 100; i++) await slow.command("DEBUG", "SLEEP", "0");
    // The pipeline itself wakes the other client, so this process's speed does not matter.
    const woken = other.pipeline([["BLPOP", "begun", "0"], ["INCRBY", "slept", "0"]]);
    await untilInfo(slow, "blocked_clients", 1);
    await slow.send("RPUSH begun 1\r\n" + "DEBUG SLEEP 0.02\r\nINCR slept\r\n".repeat(count));
    const [, slept] = await woken;
    assert.ok(Number(slept) < count / 2, `${slept} slow commands ran first`);
    await slow.readRaw(`:${count}\r\n`);
  });
});
