// suite: long, alone
// Ordinary matrices, forwarded ones and those over WebSocket fit a full container.
import assert from "node:assert/strict";
import { postCommand, SocketPeer } from "../../support/clients/http_client.ts";
import { connect } from "../../support/clients/resp_client.ts";
import { hmatrix, hrows, numbered } from "../../support/data/row_commands.ts";
import { needs, needsAll, needsLinux } from "../../support/needs.ts";
import { until } from "../../support/polling.ts";
import { ask, groupsOf, NodeGroup, WAIT_MS } from "../../support/servers/node_group.ts";
import { anonymousPeakMib, resetPeak, statusMib } from "../../support/servers/process_memory.ts";
import { useBundle } from "../../support/servers/serve_task.ts";
import { type RunningServer, startServer } from "../../support/servers/server.ts";

const FIELDS = numbered("f", 500);
const CLIENT_COUNT = 6;
const LINUX = needsLinux("/proc");

type Reader = (server: RunningServer, call: string[], count: number) => Promise<void>;
type Answer = { readonly result?: unknown[]; readonly error?: string };

/** Each row has 2,000 bytes. */
function vecget(rowCount: number): string[] {
  return ["VECGET", "FP32", "500", "PREFIX", "{a}vector:", "IDS", "\0".repeat(8 * rowCount)];
}

function callsOf(rowCount: number): string[][] {
  const keys = Array<string>(rowCount).fill("{a}row");
  return [hmatrix(keys, FIELDS.slice(0, 250)), vecget(rowCount), hrows(keys, FIELDS.slice(0, 20))];
}

async function storeRows(server: RunningServer): Promise<void> {
  await ask(server, "HSET", "{a}row", ...FIELDS.flatMap((name) => [name, `0.${"1".repeat(30)}`]));
  await ask(server, "SET", "{a}vector:0", "v".repeat(2000));
}

async function startFull(containerMib: number): Promise<RunningServer> {
  useBundle();
  const flags = ["--memory-limit", `${containerMib}mb`, "--maxmemory-policy", "noeviction"];
  const server = await startServer({ workers: 1, flags });
  await storeRows(server);
  using client = await connect(server.port, { timeoutMs: WAIT_MS });
  const filler = crypto.getRandomValues(new Uint8Array(60_000));
  let count = 0;
  while (await client.command("SETNX", `filler:${count}`, filler) === 1) count++;
  assert.ok(count > containerMib);
  return server;
}

const overTcp: Reader = async ({ port }, call, count) => {
  using client = await connect(port, { timeoutMs: WAIT_MS });
  for (let i = 0; i < count; i++) assert.ok(Array.isArray(await client.command(...call)));
};

const overHttp: Reader = async ({ httpPort }, call, count) => {
  for (let i = 0; i < count; i++) assert.ok((await postCommand(httpPort, call) as Answer).result);
};

const overSocket: Reader = async ({ httpPort }, call, count) => {
  await using peer = await SocketPeer.open(httpPort);
  for (let i = 0; i < count; i++) assert.equal((await askSocket(peer, call)).error, undefined);
};

async function askSocket(peer: SocketPeer, command: string[]): Promise<Answer> {
  peer.send({ command });
  return await peer.next() as Answer;
}

/** Returns by how many MiB the memory grows while several clients repeat each call. */
async function growthMib(
  server: RunningServer,
  read: Reader,
  calls: string[][],
  count: number,
): Promise<number> {
  resetPeak(server);
  const beforeMib = statusMib(server, "RssAnon");
  for (const call of calls) {
    await Promise.all(Array.from({ length: CLIENT_COUNT }, () => read(server, call, count)));
  }
  const mib = Math.ceil(anonymousPeakMib(server) - beforeMib);
  console.log(`${read.name}: ${mib} MiB above ${Math.ceil(beforeMib)}`);
  return mib;
}

Deno.test("matrices of 2 MB fit 256 MiB over each protocol", LINUX, async () => {
  await using server = await startFull(256);
  const startMib = statusMib(server, "RssAnon");
  for (const [read, mibMax] of [[overTcp, 50], [overHttp, 100], [overSocket, 100]] as const) {
    await growthMib(server, read, callsOf(1000), 12);
    assert.ok(anonymousPeakMib(server) < Math.min(256, startMib + mibMax), read.name);
  }
});

Deno.test("any number of WebSockets get 20 MB or an error within 512 MiB", LINUX, async () => {
  await using server = await startFull(512);
  const call = vecget(10_000);
  const expected = btoa("v".repeat(20_000_000));
  const isAnswered = async (peer: SocketPeer): Promise<boolean> => {
    const { result, error } = await askSocket(peer, call);
    if (error === undefined) assert.ok((result![0] as { base64: string }).base64 === expected);
    else assert.match(error, /^TOOLARGE .* WebSocket/);
    return error === undefined;
  };
  resetPeak(server);
  {
    await using stack = new AsyncDisposableStack();
    const peers: SocketPeer[] = [];
    for (let i = 0; i < 10; i++) peers.push(stack.use(await SocketPeer.open(server.httpPort)));
    const answered = await Promise.all(peers.map(isAnswered));
    assert.ok(answered.filter(Boolean).length >= 3, String(answered));
    assert.ok(await isAnswered(peers[answered.indexOf(true)]), "a served client is served again");
  }
  await using peer = await SocketPeer.open(server.httpPort);
  await until("closed connections have returned their memory", () => isAnswered(peer));
  assert.ok(anonymousPeakMib(server) < 512, `${anonymousPeakMib(server)} MiB`);
});

Deno.test("a forwarding node frees its copies", needsAll(LINUX, needs("nats-server")), async () => {
  useBundle();
  await using cluster = await NodeGroup.start();
  const flags = ["--memory-limit", "512mb", "--cluster-forward", "yes"];
  const owner = await cluster.primary([await cluster.add(...flags)]);
  const node = await cluster.primary([await cluster.add(...flags, "--cluster-group", "2")]);
  await until("the groups know each other", async () => (await groupsOf(node)).length === 2);
  await storeRows(owner);
  // A full node has about 330 MiB.
  assert.ok(await growthMib(node, overTcp, callsOf(1000), 10) < 100);
  assert.ok(await growthMib(node, overTcp, [vecget(10_000)], 2) < 130);
});
