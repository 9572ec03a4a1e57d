// suite: long
// The lock libraries redlock and redis-semaphore against a real server. Their scripts release and
// extend locks.
import assert from "node:assert/strict";
import { Redis } from "ioredis";
import Redlock from "redlock";
import { Mutex, Semaphore } from "redis-semaphore";
import { until } from "../../support/polling.ts";
import { sharedServer } from "../../support/servers/shared_server.ts";

const HOLDERS = 6;
const ROUNDS = 10;
const TTL_MS = 20_000;

/** Has several clients change a number by reading and writing it; only with a lock around that none is lost. */
async function countWith(
  port: number,
  locked: (client: Redis, use: () => Promise<void>) => Promise<void>,
): Promise<void> {
  const clients = Array.from({ length: HOLDERS }, () => new Redis(port));
  try {
    await clients[0].set("count", "0");
    await Promise.all(clients.map(async (client) => {
      for (let i = 0; i < ROUNDS; i++) {
        await locked(client, async () => {
          const count = Number(await client.get("count"));
          await client.set("count", String(count + 1));
        });
      }
    }));
    assert.equal(await clients[0].get("count"), String(HOLDERS * ROUNDS));
  } finally {
    for (const client of clients) client.disconnect();
  }
}

Deno.test("redlock's locks are exclusive, can be extended, and are released only by their holder", async () => {
  await using server = await sharedServer({ workers: 2 });
  const settings = { retryCount: 10_000, retryDelay: 5, retryJitter: 5 };
  await countWith(server.port, async (client, use) => {
    const lock = await new Redlock([client], settings).lock("lock:count", TTL_MS);
    await use();
    await lock.unlock();
  });
  const client = new Redis(server.port), redlock = new Redlock([client], { retryCount: 0 });
  try {
    const lock = await redlock.lock(["lock:a", "lock:b"], 10_000);
    await assert.rejects(async () => await redlock.lock("lock:b", 1000));
    const extended = await lock.extend(TTL_MS);
    assert.ok(await client.pttl("lock:a") > 10_000);
    await extended.unlock();
    assert.equal(await client.exists("lock:a", "lock:b"), 0);
    await client.set("lock:a", "another's");
    await assert.rejects(async () => await extended.unlock());
    assert.equal(await client.get("lock:a"), "another's");
  } finally {
    client.disconnect();
  }
});

Deno.test("redis-semaphore's Mutex is exclusive, and refreshes its lock", async () => {
  await using server = await sharedServer({ workers: 2 });
  await countWith(server.port, async (client, use) => {
    const options = { acquireTimeout: 60_000, lockTimeout: TTL_MS, retryInterval: 5 };
    const mutex = new Mutex(client, "count", options);
    await mutex.acquire();
    await use();
    await mutex.release();
  });
  const client = new Redis(server.port);
  try {
    const first = new Mutex(client, "a", { lockTimeout: TTL_MS, refreshInterval: 50 });
    const second = new Mutex(client, "a", { acquireTimeout: 600 });
    await first.acquire();
    const expiresAtMs = async () => Number(await client.call("PEXPIRETIME", "mutex:a"));
    const firstAtMs = await expiresAtMs();
    await until("the lock is refreshed", expiresAtMs, (atMs) => atMs > firstAtMs);
    assert.equal(await second.tryAcquire(), false);
    await assert.rejects(() => second.acquire(), /timeout/i);
    await first.release();
    assert.equal(await second.tryAcquire(), true);
    await second.release();
  } finally {
    client.disconnect();
  }
});

Deno.test("redis-semaphore's Semaphore admits up to its limit, and one more client for each release", async () => {
  await using server = await sharedServer({ workers: 2 });
  const clients = Array.from({ length: HOLDERS }, () => new Redis(server.port)), limit = 2;
  let inside = 0, most = 0;
  try {
    await Promise.all(clients.map(async (client) => {
      const options = { acquireTimeout: 60_000, lockTimeout: TTL_MS, retryInterval: 5 };
      const semaphore = new Semaphore(client, "seats", limit, options);
      for (let i = 0; i < ROUNDS; i++) {
        await semaphore.acquire();
        most = Math.max(most, ++inside);
        await client.ping();
        inside--;
        await semaphore.release();
      }
    }));
    assert.equal(most, limit);
    assert.equal(await clients[0].zcard("semaphore:seats"), 0);
  } finally {
    for (const client of clients) client.disconnect();
  }
});
