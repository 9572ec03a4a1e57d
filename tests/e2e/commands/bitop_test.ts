// suite: long
// BITOP on strings of every stored form, against a loop over bytes. Only a real server uses SIMD.
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { createHash } from "node:crypto";
import { connect } from "../../support/clients/resp_client.ts";
import { EngineClient } from "../../support/engine/engine_client.ts";
import { EnginePath } from "../../support/engine/engine_path.ts";
import { startServer } from "../../support/servers/server.ts";

const MODELS: Record<string, (a: number, b: number, c: number, d: number) => number> = {
  AND: (a, b, c, d) => a & b & c & d,
  OR: (a, b, c, d) => a | b | c | d,
  XOR: (a, b, c, d) => a ^ b ^ c ^ d,
  NOT: (a) => ~a,
  DIFF: (a, b, c, d) => a & ~(b | c | d),
  DIFF1: (a, b, c, d) => ~a & (b | c | d),
  ANDOR: (a, b, c, d) => a & (b | c | d),
  ONE: (a, b, c, d) => (a ^ b) & ~(c | d) | (c ^ d) & ~(a | b),
};
/** The lengths of the sources. Equal lengths name the same key. */
const LENGTHS = [
  [7, 64, 3, 255],
  [0, 256, 271, 8000],
  [8193, 8192, 20_001, 8193],
  [458_752, 131_073, 300, 200_003],
  [458_753, 530_001, 70_000, 530_001],
  [5, 458_753, 0, 470_007],
];

async function checkOperations(
  run: (...words: string[]) => Promise<unknown>,
  set: (key: string, value: Buffer) => Promise<unknown>,
): Promise<void> {
  for (const lengths of LENGTHS) {
    const values = lengths.map((outputLength) =>
      createHash("shake128", { outputLength }).update(`${outputLength}`).digest()
    );
    for (const value of values) if (value.length > 0) await set(`${value.length}`, value);
    const [a, b, c, d] = values;
    for (const [operation, model] of Object.entries(MODELS)) {
      const used = operation === "NOT" ? lengths.slice(0, 1) : lengths;
      const expected = new Uint8Array(Math.max(...used))
        .map((_, i) => model(a[i] ?? 0, b[i] ?? 0, c[i] ?? 0, d[i] ?? 0));
      assert.equal(await run("BITOP", operation, "to", ...used.map(String)), expected.length);
      const result = await run("GETRANGE", "to", "0", "-1") as Uint8Array;
      assert.equal(Buffer.compare(result, expected), 0, `${operation} of ${used}`);
    }
  }
}

Deno.test("BITOP combines strings of any lengths with SIMD", async () => {
  await using server = await startServer({ workers: 1 });
  using client = await connect(server.port);
  await checkOperations(
    (...words) => client.command(...words),
    (key, value) => client.command("SET", key, value),
  );
});

Deno.test("BITOP combines strings of any lengths without WebAssembly memory", async () => {
  const client = new EngineClient(new EnginePath().engine);
  await checkOperations(
    (...words) => client.command(...words),
    (key, value) => client.command("SET", key, value.toString("latin1")),
  );
});
