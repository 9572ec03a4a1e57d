// suite: long
// With the server's V8 flags, addresses that hold nothing cause no garbage collections.
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { V8_ARGUMENT, V8_FLAGS } from "../../../tools/build/runtime_flags.ts";
import { needsLinux } from "../../support/needs.ts";

/** Reserves memory as the store does, and then keeps objects for as long as a request would. */
const PROGRAM = `
const reserve = () => new WebAssembly.Memory({ initial: 16384, maximum: 16384, shared: true });
globalThis.banks = Array.from({ length: 64 }, reserve);
gc();
const recent = new Array(50_000);
for (let i = 0; i < 1e6; i++) {
  recent[i % recent.length] = { i, list: [i] };
  if (i % 10_000 === 0) await new Promise(setImmediate);
}
console.error(process.getBuiltinModule("node:v8").getHeapStatistics().heap_size_limit);`;

function run(flags: string): { slackMib: number; heapBytesMax: number } {
  const args = ["eval", `${flags},--trace-incremental-marking`, PROGRAM];
  const { stdout, stderr } = spawnSync(Deno.execPath(), args, {
    encoding: "utf8",
    env: { NO_COLOR: "1" },
  });
  // V8 prints how far it was from its global limit when it began a collection.
  const [, slackMib] = [...stdout.matchAll(/ global: .* (\d+)MB$/gm)].at(-1)!;
  return { slackMib: Number(slackMib), heapBytesMax: Number(stderr) };
}

Deno.test(
  "reserved addresses start no collection, and the heap keeps its limit",
  needsLinux("overcommit"),
  () => {
    // The heap's limit includes the young generation.
    const young = V8_FLAGS.find((flag) => flag.startsWith("--max-semi-space-size="));
    const plain = run(`--v8-flags=${young},--expose-gc`);
    const server = run(V8_ARGUMENT);
    assert.ok(server.slackMib > 100, `${server.slackMib} MiB`);
    assert.ok(server.heapBytesMax <= plain.heapBytesMax);
  },
);
