// suite: long, alone
// Transactions of a quarter of maxmemory, from clients that send everything before they read.
import assert from "node:assert/strict";
import {
  type Argument,
  connect,
  encodeCommands,
  plain,
  type Reply,
  type RespClient,
} from "../../support/clients/resp_client.ts";
import { needs, needsLinux } from "../../support/needs.ts";
import { until } from "../../support/polling.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { ask, NodeGroup, untilReply } from "../../support/servers/node_group.ts";
import { resetPeak, statusMib } from "../../support/servers/process_memory.ts";
import { startServer } from "../../support/servers/server.ts";
import { EVICT_ANY_KEY } from "../../support/eviction_flags.ts";

const OPTIONS = { timeoutMs: 120_000 };
const MEMORY = [...EVICT_ANY_KEY, "--maxmemory", "512mb", "--memory-limit", "4gb"];
/** This many embeddings nearly fill the 128 MiB that MEMORY allows. */
const EMBEDDING_COUNT = 21_000;
const VECTOR = "0123456789abcdef".repeat(384);
const COMMANDS_PER_WRITE = 1000;

type Write = (i: number) => Argument[];

function embedding(i: number): Argument[] {
  return ["HSET", `{doc}:${i}`, "embedding", VECTOR];
}

/** Sends MULTI and `count` commands, and only then reads their replies. */
async function queue(client: RespClient, count: number, write: Write): Promise<void> {
  await client.send("MULTI\r\n");
  for (let first = 0; first < count; first += COMMANDS_PER_WRITE) {
    const length = Math.min(COMMANDS_PER_WRITE, count - first);
    await client.send(encodeCommands(Array.from({ length }, (_, i) => write(first + i))));
  }
  assert.equal(plain(await client.reply()), "+OK");
  for (let i = 0; i < count; i++) assert.equal(plain(await client.reply()), "+QUEUED");
}

async function transact(client: RespClient, count: number, write: Write): Promise<void> {
  await queue(client, count, write);
  const replies = await client.command("EXEC") as Reply[];
  assert.equal(replies.length, count);
  assert.match([...new Set(replies.map(plain))].join(), /^(1|\+OK)$/);
}

Deno.test("the largest transaction leaves room for others, and survives kill -9", async () => {
  using directory = new DataDirectory();
  const options = { workers: 8, flags: [...directory.flags("always"), ...MEMORY] };
  {
    await using server = await startServer(options);
    using leaving = await connect(server.port, OPTIONS);
    await queue(leaving, EMBEDDING_COUNT, embedding);
    for (let i = 0; i < 32; i++) {
      using other = await connect(server.port, OPTIONS);
      await transact(other, 100, () => ["SET", "small", VECTOR]);
    }
    leaving.close();
    const clients = async (): Promise<string> => String(await ask(server, "CLIENT", "LIST"));
    await until("the client has left", clients, (list) => !/multi=\d/.test(list));
    using client = await connect(server.port, OPTIONS);
    await transact(client, EMBEDDING_COUNT, embedding);
    await server.kill();
  }
  await using server = await startServer(options);
  assert.equal(await ask(server, "DBSIZE"), EMBEDDING_COUNT + 1);
  assert.equal(await ask(server, "HGET", `{doc}:${EMBEDDING_COUNT - 1}`, "embedding"), VECTOR);
});

Deno.test(
  "a million tiny commands are queued unread, in little memory",
  needsLinux("/proc"),
  async () => {
    await using server = await startServer({
      workers: 8,
      flags: [...MEMORY, "--write-timeout", "10"],
    });
    using client = await connect(server.port, OPTIONS);
    resetPeak(server);
    const beforeMib = statusMib(server, "VmHWM");
    await transact(client, 1_100_000, () => ["SET", "k", "v"]);
    const grownMib = statusMib(server, "VmHWM") - beforeMib;
    assert.ok(grownMib < 128, `${grownMib} MiB`);
  },
);

Deno.test("values that were received into a full store evict only once", async () => {
  await using server = await startServer({ workers: 1, flags: ["--maxmemory", "128mb"] });
  using client = await connect(server.port, OPTIONS);
  await client.pipeline(Array.from({ length: 24_000 }, (_, i) => embedding(i)));
  const value = new Uint8Array(250_000);
  await transact(client, 200, (i) => ["SET", `value:${i}`, value]);
  const used = Number(/used_memory:(\d+)/.exec(String(await ask(server, "INFO", "memory")))![1]);
  assert.ok(used > 112 * 2 ** 20, `${used} bytes are used`);
});

Deno.test("the largest transaction survives a failover", needs("nats-server"), async () => {
  await using group = await NodeGroup.start();
  const [primary, replica] = await group.addPair(...MEMORY);
  using client = await connect(primary.port, OPTIONS);
  await transact(client, EMBEDDING_COUNT, embedding);
  await group.kill(primary);
  await group.primary([replica]);
  await untilReply(replica, new RegExp(`^${EMBEDDING_COUNT}$`), "DBSIZE");
  assert.equal(await ask(replica, "HGET", `{doc}:${EMBEDDING_COUNT - 1}`, "embedding"), VECTOR);
});
