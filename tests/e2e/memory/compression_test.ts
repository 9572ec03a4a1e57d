// Compression of values on real servers: over RESP and HTTP, switched on and off.
import assert from "node:assert/strict";
import { connect, plain } from "../../support/clients/resp_client.ts";
import { startServer } from "../../support/servers/server.ts";
import { infoNumber, readStats } from "../../support/servers/server_numbers.ts";
import { randomFrom } from "../../support/store/store_access.ts";
import { SEED } from "../../support/seed.ts";
import { compressedValues, ON, setAll, texts } from "./compression_setup.ts";

Deno.test("compressed values take less memory, and read back unchanged over RESP and HTTP", async () => {
  await using server = await startServer({ workers: 2, flags: ON });
  using client = await connect(server.port);
  const [short, long, longest] = [1500, 30_000, 100_000].map((bytes) => texts(1, bytes)[0]);
  const url = (key: string) => `http://127.0.0.1:${server.httpPort}/v1/keys/${key}`;
  const noise = randomFrom(SEED).bytes(4000), zeros = "0".repeat(60_000);
  const all: Record<string, string> = { short, long, longest, zeros, tiny: "{}" };
  for (const [key, value] of Object.entries(all)) {
    const response = await fetch(url(key), { method: "PUT", body: value });
    assert.equal(response.status, 201);
    const tag = response.headers.get("etag");
    const got = await fetch(url(key));
    assert.equal(await got.text(), value, key);
    assert.equal(got.headers.get("etag"), tag, key);
    const known = await fetch(url(key), { headers: { "if-none-match": tag! } });
    assert.equal(known.status, 304, key);
    await known.body?.cancel();
    const head = await fetch(url(key), { method: "HEAD" });
    assert.equal(head.headers.get("content-length"), String(value.length), key);
    assert.equal(plain(await client.command("GET", key)), value, key);
    assert.equal(plain(await client.command("STRLEN", key)), value.length);
  }
  await client.command("SET", "noise", noise);
  assert.deepEqual(await client.command("GET", "noise"), noise);
  // What does not become short enough for a record stays as it is: the longest text, and noise.
  assert.equal(await compressedValues(client), 3);
  const saved = await infoNumber(client, "compressed_saved_bytes");
  assert.ok(saved > 60_000 && saved < 91_500, `${saved} bytes`);
  const usage = Number(plain(await client.command("MEMORY", "USAGE", "zeros")));
  assert.ok(usage < 300, `zeros take ${usage} bytes`);
  const stats = await readStats(client);
  assert.equal(stats.compressed_values, 3);
  assert.equal(stats.compressed_saved_bytes, saved);
  const metrics = await (await fetch(url("").replace("/v1/keys/", "/metrics"))).text();
  assert.match(metrics, /^mayfly_compressed_values 3$/m);
  assert.match(metrics, new RegExp(`^mayfly_compressed_saved_bytes ${saved}$`, "m"));
  // A condition on the tag of a compressed value.
  const tag = (await fetch(url("short"), { method: "HEAD" })).headers.get("etag")!;
  const wrong = await fetch(url("short"), {
    method: "PUT",
    body: "x",
    headers: { "if-match": '"x"' },
  });
  assert.equal(wrong.status, 412);
  await wrong.body?.cancel();
  const right = await fetch(url("short"), {
    method: "PUT",
    body: long,
    headers: { "if-match": tag },
  });
  assert.equal(right.status, 204);
  const json = (path: string, body: unknown) =>
    fetch(`http://127.0.0.1:${server.httpPort}${path}`, {
      method: "POST",
      headers: { "content-type": "application/json" },
      body: JSON.stringify(body),
    }).then((response) => response.json());
  const keys = ["short", "long", "nosuch", "longest", "tiny"];
  const values = [long, long, null, longest, "{}"];
  assert.deepEqual(await json("/v1/mget", { keys }), { values });
  assert.deepEqual(plain(await client.command("MGET", ...keys)), values);
  const entries = [{ key: "a", value: short }, { key: "b", value: long, ttl: 60 }];
  assert.deepEqual(await json("/v1/mset", { entries }), { stored: 2 });
  assert.deepEqual(await json("/v1/command", ["GETRANGE", "b", 9, 99]), {
    result: long.slice(9, 100),
  });
  assert.equal(await compressedValues(client), 5);
  assert.equal(plain(await client.command("FLUSHALL")), "+OK");
  assert.equal(await compressedValues(client), 0);
  assert.equal(await infoNumber(client, "compressed_saved_bytes"), 0);
});

Deno.test("CONFIG SET compress-min-bytes applies from the next write, and rejects invalid sizes", async () => {
  await using server = await startServer({ workers: 2 });
  using client = await connect(server.port);
  const set = async (text: string) =>
    plain(await client.command("CONFIG", "SET", "compress-min-bytes", text));
  const values = texts(20, 2000), others = texts(20, 1000);
  await setAll(client, values);
  assert.equal(await compressedValues(client), 0);
  assert.equal(await set("1500"), "+OK");
  assert.deepEqual(plain(await client.command("CONFIG", "GET", "compress-min-bytes")), [
    "compress-min-bytes",
    "1500",
  ]);
  await setAll(client, others);
  assert.equal(await compressedValues(client), 0, "they are shorter");
  await setAll(client, values);
  assert.equal(await compressedValues(client), 20);
  assert.equal(await set("0"), "+OK");
  await setAll(client, values.slice(0, 5));
  assert.equal(await compressedValues(client), 15);
  const keys = values.map((_, i) => `key:${i}`);
  assert.deepEqual(plain(await client.command("MGET", ...keys)), values);
  assert.match(String(await set("511")), /between 512 and 65536/);
  assert.match(String(await set("lots")), /memory value/);
});
