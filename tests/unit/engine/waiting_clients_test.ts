// Blocked clients on one worker: the order in which they are served, and how a wait ends.
import assert from "node:assert/strict";
import { EnginePath } from "../../support/engine/engine_path.ts";
import { ParkingClient } from "../../support/engine/parking_client.ts";

/** What waits that have ended gave, by then. */
async function settled(waits: readonly Promise<string>[]): Promise<(string | null)[]> {
  const results: (string | null)[] = waits.map(() => null);
  waits.forEach((wait, i) => void wait.then((reply) => results[i] = reply));
  for (let i = 0; i < 5; i++) await Promise.resolve();
  return results;
}

const bulk = (text: string) => `$${text.length}\r\n${text}\r\n`;

Deno.test("a key serves the blocked client that has waited longest", async () => {
  const path = new EnginePath(), { engine } = path;
  const waits = [1, 2, 3].map((id) => new ParkingClient(engine, id).take(["queue"]));
  assert.deepEqual(await settled(waits), [null, null, null]);
  // Whoever asks next finds nothing, within the same batch too.
  assert.equal(
    path.replies("SET queue a\r\nGET queue\r\nSET other x\r\n"),
    "+OK\r\n$-1\r\n+OK\r\n",
  );
  assert.deepEqual(await settled(waits), [bulk("a"), null, null]);
  assert.equal(path.replies("MSET queue b other y\r\n"), "+OK\r\n");
  assert.deepEqual(await settled(waits), [bulk("a"), bulk("b"), null]);
  // A transaction ends before anybody is served.
  path.replies("MULTI\r\nSET queue c\r\nAPPEND queue d\r\nGET queue\r\nEXEC\r\n");
  assert.deepEqual(await settled(waits), [bulk("a"), bulk("b"), bulk("cd")]);
  path.replies("SET queue e\r\n");
  assert.equal(path.replies("GET queue\r\n"), bulk("e"));
});

Deno.test("a client blocked on several keys is served by one, and leaves all queues", async () => {
  const path = new EnginePath(), { engine } = path, client = new ParkingClient(engine, 1);
  const first = client.take(["a", "b", "c"]), second = new ParkingClient(engine, 2).take(["c"]);
  path.replies("SET b 1\r\n");
  assert.deepEqual(await settled([first, second]), [bulk("1"), null]);
  // At once it waits again, for another one.
  const third = client.take(["d"]);
  path.replies("SET a 2\r\nSET c 3\r\n");
  assert.deepEqual(await settled([second, third]), [bulk("3"), null]);
  assert.equal(path.replies("GET a\r\n"), bulk("2"));
  path.replies("RENAME a d\r\n");
  assert.deepEqual(await settled([third]), [bulk("2")]);
  assert.equal(engine.store.watchCount(), 0);
});

Deno.test("a wait ends once: by its timeout, CLIENT UNBLOCK, or because the client left", async () => {
  const path = new EnginePath(), { engine } = path;
  const unblock = async (id: number, isError: boolean) =>
    (await engine.services.bus.ask("client-unblock", { id, isError }))[0];
  const clients = [1, 2, 3, 4].map((id) => new ParkingClient(engine, id));
  assert.equal(await clients[0].take(["queue"], 5), "*-1\r\n");
  const taken = clients.map((client) => client.take(["queue"]));
  assert.equal(await unblock(1, true), true);
  assert.equal(await unblock(1, true), false);
  assert.equal(await unblock(2, false), true);
  clients[2].leave();
  assert.equal(engine.metrics.counters.includes(1), true);
  path.replies("SET queue a\r\n");
  const unblocked = "-UNBLOCKED client unblocked via CLIENT UNBLOCK\r\n";
  assert.deepEqual(await settled(taken), [unblocked, "*-1\r\n", "", bulk("a")]);
  assert.equal(engine.store.watchCount(), 0);
});

Deno.test("a key can be checked at any time, and serves clients only if it has a value", async () => {
  const path = new EnginePath(), { engine } = path;
  path.replies("SET queue a\r\n");
  const taken = new ParkingClient(engine, 1).take(["queue"]);
  assert.deepEqual(await settled([taken]), [null]);
  engine.waits.wake(new TextEncoder().encode("other"), 0);
  engine.waits.wake(new TextEncoder().encode("queue"), 0);
  assert.equal(await taken, bulk("a"));
});

Deno.test("SWAPDB serves clients whose key exists in the other database", async () => {
  const path = new EnginePath(), { engine } = path;
  const client = new ParkingClient(engine, 1);
  path.replies("SELECT 1\r\nSET queue a\r\nSELECT 0\r\n");
  const taken = client.take(["queue"]);
  assert.deepEqual(await settled([taken]), [null]);
  path.replies("SWAPDB 0 1\r\n");
  assert.equal(await taken, bulk("a"));
  assert.equal(path.replies("GET queue\r\n"), "$-1\r\n");
  // And it waits where its number leads now.
  const next = client.take(["queue"]);
  path.replies("SWAPDB 0 1\r\nSET queue b\r\n");
  assert.equal(await next, bulk("b"));
});

Deno.test("an element that a blocked BLMOVE passes on goes to the client that waits for it", async () => {
  const path = new EnginePath(),
    [mover, worker] = [2, 3].map((id) => new ParkingClient(path.engine, id));
  // Enough names that most pairs are in different shards.
  for (let i = 0; i < 8; i++) {
    const replies = [
      mover.run(`BLMOVE in${i} out${i} LEFT RIGHT 0`),
      worker.run(`BLPOP out${i} 0`),
    ];
    assert.equal(path.replies(`RPUSH in${i} job\r\nLPOP out${i}\r\n`), ":1\r\n$-1\r\n");
    assert.deepEqual(await Promise.all(replies), ["job", `out${i} job`]);
  }
});
