// suite: long
// Rate limiting libraries against a real server: rate-limiter-flexible, and express-rate-limit with
// rate-limit-redis.
import assert from "node:assert/strict";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { rateLimit } from "express-rate-limit";
import { Redis } from "ioredis";
import { type RedisReply, RedisStore } from "rate-limit-redis";
import { RateLimiterRedis, RateLimiterRes } from "rate-limiter-flexible";
import { createClient } from "redis";
import { sharedServer } from "../../support/servers/shared_server.ts";

const LIMIT = 50;
const CALLS = 80;

Deno.test("rate-limiter-flexible admits exactly its limit, across clients of all workers", async () => {
  await using server = await sharedServer({ workers: 2 });
  const clients = Array.from({ length: 4 }, () => new Redis(server.port));
  try {
    const limiters = clients.map((storeClient) =>
      new RateLimiterRedis({ storeClient, points: LIMIT, duration: 60, blockDuration: 100 })
    );
    const results = await Promise.allSettled(
      Array.from({ length: CALLS }, (_, i) => limiters[i % 4].consume("user")),
    );
    const passed = results.filter(({ status }) => status === "fulfilled");
    assert.equal(passed.length, LIMIT);
    for (const result of results) {
      if (result.status === "rejected") assert.ok(result.reason instanceof RateLimiterRes);
    }
    assert.ok(await clients[0].ttl("rlflx:user") > 60, "it is blocked for longer than it counts");
    await limiters[1].delete("user");
    assert.equal((await limiters[2].consume("user", 3)).remainingPoints, LIMIT - 3);
    assert.equal((await limiters[3].reward("user", 2)).consumedPoints, 1);
  } finally {
    for (const client of clients) client.disconnect();
  }
});

Deno.test("express-rate-limit keeps its counters in the server through rate-limit-redis", async () => {
  await using server = await sharedServer({ workers: 2 });
  const client = createClient({ socket: { port: server.port } });
  client.on("error", () => {});
  await client.connect();
  const store = new RedisStore({
    sendCommand: (...args: string[]) => client.sendCommand(args) as Promise<RedisReply>,
  });
  const limit = rateLimit({
    windowMs: 60_000,
    limit: LIMIT,
    keyGenerator: () => "user",
    validate: false,
    store,
  });
  const http = createServer((request: IncomingMessage, response: ServerResponse) => {
    const reply = Object.assign(response, {
      status(code: number) {
        response.statusCode = code;
        return reply;
      },
      send: (text: string) => response.end(text),
    });
    void limit(request as never, reply as never, () => response.end("let through"));
  });
  try {
    await new Promise<void>((resolve) => http.listen(0, "127.0.0.1", resolve));
    const { port } = http.address() as AddressInfo;
    const statuses = await Promise.all(Array.from({ length: CALLS }, async () => {
      const response = await fetch(`http://127.0.0.1:${port}/`);
      await response.text();
      return response.status;
    }));
    assert.equal(statuses.filter((status) => status === 200).length, LIMIT);
    assert.equal(statuses.filter((status) => status === 429).length, CALLS - LIMIT);
    await store.resetKey("user");
    assert.equal(
      (await fetch(`http://127.0.0.1:${port}/`).then(async (response) => {
        await response.text();
        return response;
      })).status,
      200,
    );
  } finally {
    http.closeAllConnections();
    await new Promise((resolve) => http.close(resolve));
    client.destroy();
  }
});
