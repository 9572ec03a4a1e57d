// A sample script that warms up a worker's interpreter. V8 compiles each function of JavaScript and
// WebAssembly at its first call, so loading the code alone would leave the first script slow.
import { sha1Hex } from "../../bytes/digest.ts";
import { latin1Bytes } from "../../bytes/latin1.ts";
import type { DroppingWriter } from "../../protocol/reply_writer.ts";
import { RequestBatch } from "../../protocol/request_batch.ts";
import type { Interpreter } from "../../scripts/interpreter.ts";
import { analyzeScript, type KeyRange } from "../../scripts/script_analysis.ts";

/** It runs no command, so it needs no client, and changes no statistics. */
const SAMPLE = `
if KEYS[1] ~= ARGV[1] then return redis.call('SET', KEYS[1], ARGV[1], 'PX', 5000) end
local failure = redis.pcall('SET', KEYS[1], 5000, {})
return { tonumber('1') + #ARGV, 'a' .. failure.err, redis.status_reply('OK'), false }`;

/** Compiles, runs and drops the sample, with an empty key and an empty argument. */
export function runSampleScript(
  interpreter: Interpreter,
  rangeOf: (name: string) => KeyRange | null,
  silent: DroppingWriter,
): void {
  const text = latin1Bytes(SAMPLE);
  const compiled = interpreter.compile(text);
  if (typeof compiled === "string") throw new Error(`Cannot compile the sample: ${compiled}`);
  const args = { batch: new RequestBatch(), first: 0, keyCount: 1, count: 2 };
  interpreter.run(compiled, sha1Hex(text), args, silent, analyzeScript(SAMPLE, rangeOf));
  interpreter.drop(compiled);
  silent.drop();
}
