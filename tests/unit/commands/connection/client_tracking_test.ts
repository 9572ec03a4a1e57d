// CLIENT TRACKING with many prefixes or many clients.
import assert from "node:assert/strict";
import { setImmediate } from "node:timers/promises";
import { EnginePath } from "../../../support/engine/engine_path.ts";
import { ParkingClient } from "../../../support/engine/parking_client.ts";

const PREFIXES = 50_000;

Deno.test("CLIENT TRACKING compares each of many prefixes only with its neighbours", async () => {
  const client = new ParkingClient(new EnginePath().engine, 1);
  const ask = (names: string[]) =>
    client.run(`CLIENT TRACKING ON BCAST ${names.map((name) => `PREFIX ${name}`).join(" ")}`);
  const names = Array.from({ length: PREFIXES }, (_, i) => `user:${i}:`);
  assert.match(
    await ask([...names, "user:7:b"]),
    /'user:7:' overlaps with another provided prefix 'user:7:b'/,
  );
  assert.doesNotMatch(await ask(names), /overlaps/);
});

/** Lets tracking clients read one key in turn, and records which of them get an invalidation. */
async function readByMany(count: number, departedCount: number) {
  const path = new EnginePath(), notified: number[] = [];
  for (let i = 0; i < count; i++) {
    const client = new ParkingClient(path.engine, i + 2), { session } = client;
    path.engine.services.sessions.set(session.id, session);
    session.protocolVersion = 3;
    session.push = () => void notified.push(i);
    await client.run("CLIENT TRACKING ON");
    await client.run("GET key");
    if (i < departedCount) client.leave();
  }
  await setImmediate();
  const early = notified.splice(0);
  path.replies("SET key value\r\n");
  await setImmediate();
  return { early, onChange: notified };
}

Deno.test("each of thousands of clients that track one key gets its invalidation", async () => {
  const { early, onChange } = await readByMany(2_100, 0);
  assert.deepEqual([early.length, onChange.length], [100, 2_000]);
  assert.equal(new Set([...early, ...onChange]).size, 2_100);
});

Deno.test("a key can be tracked after thousands of its readers have left", async () => {
  assert.deepEqual(await readByMany(3_101, 3_100), { early: [], onChange: [3_100] });
});

Deno.test("a RESP2 subscriber gets invalidations if it redirects them to itself", async () => {
  const message = "*3\r\n$7\r\nmessage\r\n$20\r\n__redis__:invalidate\r\n*1\r\n$3\r\nkey\r\n";
  for (const options of ["ON REDIRECT 2", "ON REDIRECT 2 BCAST", "ON"]) {
    const path = new EnginePath();
    const client = new ParkingClient(path.engine, 2);
    const pushed: string[] = [];
    path.engine.services.sessions.set(2, client.session);
    client.session.push = (bytes) => void pushed.push(new TextDecoder().decode(bytes));
    await client.run(`CLIENT TRACKING ${options}`);
    await client.run("GET key");
    await client.run("SUBSCRIBE __redis__:invalidate");
    path.replies("SET key value\r\n");
    await setImmediate();
    assert.deepEqual(pushed, options === "ON" ? [] : [message]);
  }
});
