// suite: long
// A rule with `evict=no` protects the values that moved to disk before it was set.
import assert from "node:assert/strict";
import { advance, MIB, names, Server, test } from "./disk_server.ts";

const FLAGS = "--disk-cache 8mb";

function protect({ path }: Server, ...prefixes: string[]): void {
  const rules = prefixes.map((prefix) => `${prefix}* evict=no`);
  assert.equal(path.engine.services.settings.setCacheRules(rules.join(" ")), null);
}

/** Writes until the ring has evicted some of the keys, and returns the others, the oldest first. */
async function overfill(server: Server, length: number): Promise<string[]> {
  const keys = names(Math.ceil(11 * MIB / length));
  for (const key of keys) await server.putOnDisk([key], length);
  return keys.slice(-Number(await server.ask("DBSIZE")));
}

test("protected values survive several laps of a full file, unread and on disk", async () => {
  const server = new Server(FLAGS);
  const keys = names(300);
  await server.putOnDisk(keys);
  protect(server, "k");
  await advance(server, 20, "new");
  assert.ok(server.store.disk.counter("disk_full") > 0);
  assert.equal(server.store.disk.counter("promotions"), 0);
  assert.equal(await server.countIntact(keys), keys.length);
  await server.check(true);
});

for (const length of [30_000, 300_000, 700_000]) {
  test(`a new rule saves the values of ${length} bytes that were next to be evicted`, async () => {
    const server = new Server(FLAGS);
    const keys = await overfill(server, length);
    const oldest = keys.slice(0, Math.ceil(keys.length / 4));
    protect(server, ...oldest);
    assert.equal(await server.ask("EXISTS", ...oldest), oldest.length);
    await advance(server, 10, "new");
    assert.equal(await server.countIntact(oldest, length), oldest.length);
    await server.check(true);
  });
}

test("a file full of protected values takes no others, until some are deleted", async () => {
  const server = new Server(FLAGS);
  const { disk } = server.store;
  const keys = await overfill(server, 30_000);
  protect(server, "k");
  const { head } = disk;
  await advance(server, 4, "new");
  assert.equal(disk.status, "full");
  assert.ok(disk.head - head < MIB);
  assert.match(server.mover.logged.join("\n"), /is full of values under a rule with evict=no/);
  assert.equal(await server.ask("EXISTS", ...keys), keys.length);
  await server.ask("DEL", ...keys.splice(100));
  await advance(server, 8, "later");
  assert.equal(disk.status, "ok");
  assert.equal(await server.countIntact(keys, 30_000), 100);
  await server.check(true);
});

test("values that are read all the time do not stop a ring that is mostly protected", async () => {
  const server = new Server(FLAGS);
  await server.putOnDisk(names(730));
  protect(server, "k");
  for (let round = 0; round < 30; round++) {
    await advance(server, 0.25, `new${round}.`);
    const others = await server.ask("KEYS", "new*") as string[];
    for (const key of others) await server.ask("GETRANGE", key, "0", "0");
  }
  assert.equal(server.store.disk.status, "ok");
  assert.equal(await server.countIntact(names(730)), 730);
});

test("protected keys that take much memory are neither evicted nor rewritten again and again", async () => {
  const server = new Server("--maxmemory 4mb --disk-cache-min-bytes 1kb");
  const { disk } = server.store;
  const keys = names(1000).map((key) => key.padEnd(1500, "."));
  for (const key of keys) await server.putOnDisk([key], 1100);
  protect(server, "k");
  server.store.account.limitBytes = 3 * MIB;
  await server.fill("new", 500);
  assert.equal(await server.ask("EXISTS", ...keys), keys.length);
  assert.ok(disk.counter("carriedBytes") < 2 * MIB, `${disk.counter("carriedBytes")}`);
});
