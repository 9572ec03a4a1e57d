// The flame graph of `deno task profile`.
import assert from "node:assert/strict";
import { busiestFunctions, flameGraph, parseStacks } from "../../../bench/profile/flame_graph.ts";

const GET = "\t7f01 JS:*'<get> file:///app/src/strings.ts:1:2 (/tmp/perf-1.map)\n";
const SEND = "\tffff01 tcp_sendmsg ([kernel.kallsyms])\n";
const MAIN = "\t5501 [unknown] (/usr/bin/deno)\n";
const SCRIPT = [GET, SEND + GET, SEND + GET, SEND + GET].map((top) => `worker-1 \n${top}${MAIN}\n`)
  .join("");

Deno.test("flameGraph() draws each frame as wide as its share of the samples", () => {
  const stacks = parseStacks(SCRIPT);
  assert.deepEqual(stacks[0], ["worker-1", "[deno]", "<get> strings.ts:1:2"]);
  assert.deepEqual(busiestFunctions(stacks, 1), [["tcp_sendmsg [kernel]", 0.75]]);
  const svg = flameGraph(stacks, "title");
  assert.match(svg, /tcp_sendmsg \[kernel\]: 75\.0 %<\/title><rect x="0" y="0" width="1200"/);
  assert.match(svg, /&#60;get&#62; strings\.ts:1:2: 100\.0 %/);
});
