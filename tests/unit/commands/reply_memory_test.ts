// The reservation of long replies: which wait, in what order, and which get an error.
import assert from "node:assert/strict";
import { ReplyMemory, type Reservation } from "../../../src/commands/context/reply_memory.ts";
import { HALF_CLOSED_WAIT_MS } from "../../../src/limits.ts";
import { runPaced } from "../../../src/runtime/pacing.ts";
import { sleep } from "../../../src/runtime/sleep.ts";
import type { Session } from "../../../src/session.ts";
import { plain } from "../../support/clients/reply_parser.ts";
import { hmatrix, hrows, numbered } from "../../support/data/row_commands.ts";
import { EngineClient, errorOf } from "../../support/engine/engine_client.ts";
import { EnginePath } from "../../support/engine/engine_path.ts";
import { until } from "../../support/polling.ts";

const MIB = 2 ** 20;
/** Each of two workers has a share of 16 MiB. */
const FLAGS = ["--maxmemory", "128mb", "--memory-limit", "512mb", "--workers", "2"];

interface Request {
  readonly reservation: Reservation;
  /** Null once granted, an error, or undefined while it waits. */
  result?: string | null;
  release(): void;
}

function createWorkers(storeBytes: number = 0): ReplyMemory[] {
  const { settings, config } = new EnginePath(null, FLAGS).engine.services;
  return [0, 1].map((workerIndex) =>
    new ReplyMemory({ settings, config, workerIndex }, () => storeBytes)
  );
}

function request(
  memory: ReplyMemory,
  mib: number,
  { session = {} as Session, mayWait = true, argumentBytes = 0 } = {},
): Request {
  const reservation = memory.open(session, mayWait, argumentBytes, () => {});
  const made: Request = { reservation, release: () => memory.release(reservation) };
  const work = function* () {
    made.result = yield* memory.reserve(reservation, mib * MIB);
  };
  void runPaced(work(), { sliceMs: 1, pause: () => Promise.resolve() });
  return made;
}

const states = (...requests: Request[]): string =>
  requests.map(({ result }) => result === null ? "granted" : result ?? "waits").join(" ");

Deno.test("replies take the share, then the overdraft, and then wait in order", async () => {
  const [memory] = createWorkers();
  const all = [8, 8, 8, 8, 8].map((mib) => request(memory, mib));
  const short = request(memory, 1);
  assert.equal(states(...all, short), "granted granted granted waits waits granted");
  short.release();
  all[0].release();
  await sleep(0);
  assert.equal(states(...all.slice(3)), "granted waits");
  all[1].release();
  await sleep(0);
  assert.equal(states(all[4]), "granted");
});

Deno.test("a WebSocket reserves its copies, and fails if others have kept the memory", async () => {
  const { settings, config } = new EnginePath(null, FLAGS).engine.services;
  const memory = new ReplyMemory({ settings, config, workerIndex: 0 }, () => 212 * MIB);
  const overSocket = (mib: number, keptMib: number = 0): Request =>
    request(memory, mib, { session: { socketBytes: keptMib * MIB } as Session });
  const all = [4, 4, 20, 20].map((mib, i) => overSocket(mib, i === 3 ? 21 : 0));
  assert.equal(states(...all), "granted granted waits waits");
  assert.match(states(overSocket(26)), /^TOOLARGE .* 26214400 bytes .* WebSocket/);
  settings.resizeSocketBytes(0, 21 * MIB);
  for (const each of all.slice(0, 3)) {
    await sleep(0);
    each.release();
  }
  await sleep(0);
  assert.match(states(...all.slice(2)), /^TOOLARGE .* granted$/);
  assert.match(states(request(memory, 112)), new RegExp(`^TOOLARGE .* ${111 * MIB} bytes`));
});

Deno.test("only a few large replies are built at once, however much memory is free", async () => {
  const [memory] = createWorkers();
  const large = Array.from({ length: 8 }, () => request(memory, 1.25));
  const others = [request(memory, 1), request(memory, 2, { mayWait: false })];
  const countGranted = (): number => large.filter(({ result }) => result === null).length;
  assert.equal(states(...others), "granted granted");
  assert.equal(countGranted(), 5);
  assert.ok(memory.reserve(large[0].reservation, 2 * MIB).next().done, "a started reply grows");
  // A written reply passes on its turn, even if its client is slow to read it.
  for (const [i, each] of large.slice(0, 2).entries()) {
    memory.handOver(each.reservation, 1.25 * MIB);
    await sleep(0);
    assert.equal(countGranted(), 6 + i);
  }
  large[2].release();
  await sleep(0);
  assert.equal(countGranted(), 8);
});

Deno.test("one reply of the process exceeds its share at a time, the oldest first", async () => {
  const [first, second] = createWorkers();
  const all = [first, second, first, second].map((memory) => request(memory, 40));
  for (const [i, each] of all.entries()) {
    await until(`reply ${i} has its memory`, () => each.result === null);
    assert.ok(all.slice(i + 1).every(({ result }) => result === undefined), states(...all));
    each.release();
  }
});

Deno.test("a client that leaves frees its memory, or its place in the queue", async () => {
  const [memory] = createWorkers();
  const all = [40, 40, 40].map((mib) => request(memory, mib));
  memory.forget(all[1].reservation.session);
  memory.forget(all[0].reservation.session);
  await sleep(0);
  assert.equal(states(...all), "granted ERR the client has disconnected granted");
  // A written reply belongs to its sender, which may outlive an HTTP request's session.
  memory.handOver(all[2].reservation, 40 * MIB);
  memory.forget(all[2].reservation.session);
  assert.equal(all[2].reservation.isReleased, false);
});

Deno.test("transactions and HTTP requests never wait for their own replies", () => {
  const [first, second] = createWorkers();
  const inTransaction = { session: {} as Session, mayWait: false };
  const own = [100, 100, 100].map((mib) => request(first, mib, inTransaction));
  assert.match(states(...own), /^granted granted OOM .* cannot wait for it$/);
  assert.match(states(request(second, 20, { mayWait: false })), /^OOM /);
  for (const each of own) each.release();
  const overHttp = { session: { speaksJson: true } as Session };
  assert.equal(
    states(request(first, 20, overHttp), request(first, 20, overHttp)),
    "granted granted",
  );
});

Deno.test("replies to other nodes do not wait for the memory of clients", async () => {
  const [memory] = createWorkers();
  const askers = [16, 1, 1, 40].map((mib) => request(memory, mib));
  const parts = [40, 10, 10].map((mib) =>
    request(memory, mib, { session: { isNode: true } as Session })
  );
  assert.equal(states(...parts), "granted waits waits");
  parts[0].release();
  await sleep(0);
  assert.equal(states(...parts.slice(1)), "granted waits");
  for (const each of [...askers, ...parts]) each.release();
});

Deno.test("a reply that can never fit, or finds too many waiting, gets an error", () => {
  const [memory] = createWorkers(200 * MIB);
  assert.match(states(request(memory, 257)), /^TOOLARGE .* client-output-bytes-max/);
  assert.match(states(request(memory, 150)), /^TOOLARGE .* free memory, which is 150994944 bytes/);
  const all = [40, 40, 40, 40].map((mib) => request(memory, mib, { argumentBytes: 50 * MIB }));
  assert.match(states(...all), /^granted waits waits OOM .* too many commands/);
  for (const each of all) each.release();
});

const KEYS = numbered("row:", 2000);
const FIELDS = numbered("f", 100);
const LONG_CALLS: Readonly<Record<string, string[]>> = {
  HMATRIX: hmatrix(KEYS, FIELDS),
  HROWS: hrows(KEYS, FIELDS),
  VECGET: ["VECGET", "FP32", "200", "PREFIX", "v:", "IDS", "12345678".repeat(2000)],
};

for (const [name, call] of Object.entries(LONG_CALLS)) {
  Deno.test(`${name} waits for memory, fails in a transaction, and returns what it took`, async () => {
    const { engine } = new EnginePath(null, FLAGS);
    const client = new EngineClient(engine);
    const leaver = new EngineClient(engine);
    const fill = (): Request[] =>
      [16, 1, 1, 40].map((mib) => request(engine.replyMemory, mib, { mayWait: false }));
    await client.pipeline(KEYS.map((key) => ["HSET", key, "f1", "1".repeat(900)]));
    const taken = fill();
    const [, , executed] = await client.pipeline([["MULTI"], call, ["EXEC"]]);
    assert.match(String(plain(executed)), /^-OOM .* cannot wait/);
    assert.deepEqual(plain(await client.command(...hrows(["none"], ["f"]))), [null]);
    let isAnswered = false;
    const reply = client.command(...call).finally(() => {
      isAnswered = true;
    });
    const left = leaver.pipeline([call]);
    await sleep(50);
    assert.equal(isAnswered, false);
    leaver.session.kill();
    leaver.close();
    for (const each of taken) each.release();
    assert.ok(Array.isArray(await reply));
    assert.deepEqual(await left, []);
    await client.json(call);
    engine.services.settings.clientOutputBytesMax = 1_200_000;
    assert.match(errorOf(await client.command(...call)) ?? "", /^TOOLARGE /);
    engine.services.settings.clientOutputBytesMax = 256 * MIB;
    assert.equal(states(...fill()), "granted granted granted granted");
  });
}

Deno.test("a read whose client has stopped sending is cancelled only if others wait", async () => {
  const { engine } = new EnginePath(null, FLAGS);
  const clients = [0, 1, 2].map(() => new EngineClient(engine));
  const taken = [16, 1, 1, 40].map((mib) => request(engine.replyMemory, mib, { mayWait: false }));
  const replies = clients.map((client) => client.command(...LONG_CALLS.HMATRIX));
  engine.endInput(clients[0].session);
  await sleep(HALF_CLOSED_WAIT_MS + 10);
  for (const each of taken) each.release();
  const errors = (await Promise.all(replies)).map(errorOf);
  assert.match(String(errors), /^ERR the read was cancelled, .* waiting,,$/);
  assert.equal(errorOf(await clients[0].command(...LONG_CALLS.HMATRIX)), null);
});
