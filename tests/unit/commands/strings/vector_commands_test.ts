// VECGET on keys that exist, are missing, or have another length or type, in every storage form.
import { Buffer } from "node:buffer";
import assert from "node:assert/strict";
import { EnginePath } from "../../../support/engine/engine_path.ts";
import { ParkingClient } from "../../../support/engine/parking_client.ts";

function send(path: EnginePath, ...words: readonly (string | Uint8Array)[]): string {
  const parts = words.map((word) => Buffer.from(word));
  const pieces = parts.flatMap((
    part,
  ) => [Buffer.from(`$${part.length}\r\n`), part, Buffer.from("\r\n")]);
  return path.longReplies(Buffer.concat([Buffer.from(`*${words.length}\r\n`), ...pieces]));
}

const latin1 = (bytes: Uint8Array) => Buffer.from(bytes).toString("latin1");

function idsOf(...ids: readonly bigint[]): Uint8Array {
  return new Uint8Array(BigInt64Array.from(ids).buffer);
}

/** Returns the two strings of a reply. */
function stringsOf(reply: string, vectorBytes: number): [Float32Array, string] {
  const head = `*2\r\n$${vectorBytes}\r\n`;
  assert.ok(reply.startsWith(head), reply.slice(0, 80));
  const bytes = Buffer.from(reply.slice(head.length, head.length + vectorBytes), "latin1");
  const states = reply.slice(head.length + vectorBytes + 2).split("\r\n")[1];
  return [new Float32Array(Uint8Array.from(bytes).buffer), states];
}

for (const dimensions of [1, 64, 1_000, 5_000, 150_000]) {
  Deno.test(`VECGET returns vectors of ${dimensions} dimensions in one string, with zeros for missing keys`, () => {
    const path = new EnginePath(null, ["--compress-min-bytes", "1024"]);
    const vector = (seed: number) =>
      Float32Array.from({ length: dimensions }, (_, i) => seed + i % 3);
    const ids = [7n, -1n, 2n ** 63n - 1n, -(2n ** 63n), 0n, 5n];
    ids.slice(0, 4).forEach((id, i) =>
      send(path, "SET", `user:${id}`, new Uint8Array(vector(i + 1).buffer))
    );
    send(path, "SET", "user:0", "short");
    send(path, "HSET", "user:5", "f", "v");
    const asked = [...ids, 99n, 7n], bytes = dimensions * 4 * asked.length;
    const reply = send(
      path,
      "VECGET",
      "FP32",
      `${dimensions}`,
      "PREFIX",
      "user:",
      "IDS",
      idsOf(...asked),
    );
    const [found, states] = stringsOf(reply, bytes);
    assert.equal(states, "\x01\x01\x01\x01\x02\x00\x00\x01");
    const none = new Float32Array(dimensions);
    const wanted = [vector(1), vector(2), vector(3), vector(4), none, none, none, vector(1)];
    wanted.forEach((each, i) =>
      assert.deepEqual(found.subarray(i * dimensions, (i + 1) * dimensions), each, `number ${i}`)
    );
  });
}

Deno.test("VECGET reads thousands of keys, in transactions too, and counts them", async () => {
  const path = new EnginePath(),
    client = new ParkingClient(path.engine, 5),
    count = 3_000,
    ids: bigint[] = [];
  for (let i = 0; i < count; i++) {
    ids.push(BigInt(i));
    if (i % 2 === 0) send(path, "SET", `v${i}`, new Uint8Array(Float32Array.of(i, -i).buffer));
  }
  const words = ["VECGET", "FP32", "2", "PREFIX", "v", "IDS", idsOf(...ids)];
  const [found, states] = stringsOf(latin1(await client.send(words)), count * 8);
  for (let i = 0; i < count; i++) {
    assert.equal(states.charCodeAt(i), 1 - i % 2);
    assert.equal(found[i * 2], i % 2 === 0 ? i : 0);
  }
  assert.match(send(path, "INFO", "stats"), /keyspace_hits:1500\r\nkeyspace_misses:1500/);
  for (const queued of [["MULTI"], ["SET", "v1", new Uint8Array(8)], words]) {
    await client.send(queued);
  }
  assert.match(latin1(await client.send(["EXEC"])), /^\*2\r\n\+OK\r\n\*2\r\n\$24000\r\n/);
});

Deno.test("VECGET rejects invalid dimensions and IDs", () => {
  const path = new EnginePath(), ids = idsOf(1n);
  const ask = (kind: string, dimensions: string, list: Uint8Array) =>
    send(path, "VECGET", kind, dimensions, "PREFIX", "", "IDS", list);
  assert.equal(ask("FP16", "4", ids), "-ERR syntax error\r\n");
  assert.match(ask("FP32", "x", ids), /^-ERR value is not an integer/);
  assert.match(ask("FP32", "0", ids), /^-ERR the number of dimensions must be positive/);
  assert.match(ask("FP32", "4", ids.subarray(1)), /^-ERR IDS must be an array/);
  assert.equal(ask("FP32", "4", new Uint8Array(0)), "*2\r\n$0\r\n\r\n$0\r\n\r\n");
  const many = new Uint8Array(8 * 100_000);
  assert.match(ask("FP32", "100000", many), /^-TOOLARGE /);
});
