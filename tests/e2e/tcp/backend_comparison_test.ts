// Every I/O back end sends the same bytes for the same random pipelines, which arrive in random
// pieces.
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { findOtherBackends } from "../../../tools/gate/other_backends.ts";
import { type Argument, connect, encodeCommands } from "../../support/clients/resp_client.ts";
import { needsPlatform } from "../../support/needs.ts";
import { SEED } from "../../support/seed.ts";
import { startServer } from "../../support/servers/server.ts";
import { readInfo } from "../../support/servers/server_numbers.ts";
import { type Random, randomFrom } from "../../support/store/store_access.ts";

const CLIENT_COUNT = 4;
const COMMAND_COUNT = 300;
/** Replies of this many MiB fill the socket's buffers, so that the server must wait to write. */
const BURST_MIB = 8;
const OTHER_BACKENDS = findOtherBackends();
const NATIVE_BACKENDS = OTHER_BACKENDS.includes("epoll") ? ["epoll", "uring"] : ["epoll"];

/** Returns a size up to 256 KiB. All orders of magnitude are about equally likely. */
function drawBytes(random: Random): number {
  return 1 + random.below(2 ** random.below(19));
}

function drawPipeline(random: Random, key: string): Argument[][] {
  const value = (): Uint8Array => random.bytes(drawBytes(random));
  const choices: (() => Argument[])[] = [
    () => ["SET", key, value()],
    () => ["APPEND", key, value()],
    () => ["GET", key],
    () => ["MGET", key, "absent", key],
    () => ["INCR", key],
    () => ["RPUSH", `${key}:list`, value()],
    () => ["LPOP", `${key}:list`],
  ];
  return [
    ...Array.from({ length: COMMAND_COUNT }, () => choices[random.below(choices.length)]()),
    ["SET", key, random.bytes(2 ** 20)],
    ...Array.from({ length: BURST_MIB }, () => ["GET", key]),
  ];
}

/** Returns all that one client receives. Half of the clients end with QUIT, and half with a FIN. */
async function converse(port: number, index: number): Promise<Buffer> {
  const random = randomFrom(SEED + index);
  const requests = encodeCommands(drawPipeline(random, `key:${index}`));
  using client = await connect(port, { timeoutMs: 60_000 });
  const send = async (): Promise<void> => {
    for (let start = 0; start < requests.length;) {
      const end = start + drawBytes(random);
      await client.send(requests.subarray(start, end));
      start = end;
    }
    if (index % 2 === 0) await client.send("QUIT\r\n");
    else await client.closeWrite();
  };
  const [replies] = await Promise.all([client.readToEnd(), send()]);
  return Buffer.from(replies);
}

async function repliesOf(io: string): Promise<Buffer[]> {
  await using server = await startServer({ workers: 2, flags: ["--io", io] });
  using client = await connect(server.port);
  assert.equal((await readInfo(client)).text("multiplexing_api"), io);
  return await Promise.all(
    Array.from({ length: CLIENT_COUNT }, (_, i) => converse(server.port, i)),
  );
}

Deno.test(
  "epoll and io_uring answer random pipelines as the runtime's sockets do",
  needsPlatform(OTHER_BACKENDS.length > 0, "Linux, for epoll"),
  async () => {
    const expected = await repliesOf("runtime");
    assert.ok(expected.every(({ length }) => length > BURST_MIB * 2 ** 20));
    for (const io of NATIVE_BACKENDS) {
      for (const [index, replies] of (await repliesOf(io)).entries()) {
        assert.ok(replies.equals(expected[index]), `${io}, client ${index}, seed ${SEED}`);
      }
    }
  },
);
