// The reader of Redis's logs, with input that arrives in pieces or is corrupt.
import assert from "node:assert/strict";
import { CorruptLog, LogReader, textOf } from "../../../../src/cli/transfer/log_reader.ts";
import { SEED } from "../../../support/seed.ts";
import { randomFrom } from "../../../support/store/store_access.ts";

const encode = (...words: string[]) =>
  `*${words.length}\r\n${words.map((word) => `$${word.length}\r\n${word}\r\n`).join("")}`;
const UNITS = [
  `#TS:1\r\n${encode("SET", "A", "")}`,
  encode("MULTI") + encode("INCR", "A") + encode("DEL", "\r\n") + encode("EXEC"),
  encode("PING"),
];
const LOG = new TextEncoder().encode(UNITS.join(""));

/** Makes one more byte available whenever the reader has nothing to return. */
function readAll(log: Uint8Array): [commands: string[][], offset: number][] {
  let at = 0, end = 0;
  const reader = new LogReader((into) => at < end ? (into[0] = log[at++], 1) : null, 100);
  const found: [string[][], number][] = [];
  for (; end <= log.length; end++) {
    const commands = reader.next();
    if (commands !== null) found.push([commands.map((words) => words.map(textOf)), reader.offset]);
  }
  return found;
}

Deno.test("LogReader returns whole transactions, and the offset after each", () => {
  const ends = UNITS.map((_, i) => 100 + UNITS.slice(0, i + 1).join("").length);
  assert.deepEqual(readAll(LOG), [
    [[["SET", "A", ""]], ends[0]],
    [[["INCR", "A"], ["DEL", "\r\n"]], ends[1]],
    [[["PING"]], ends[2]],
  ]);
  assert.equal(readAll(LOG.subarray(0, ends[1] - 101)).length, 1);
});

Deno.test("LogReader throws only a CorruptLog for corrupt input", () => {
  const random = randomFrom(SEED);
  let rejected = 0;
  for (let run = 0; run < 200; run++) {
    try {
      readAll(LOG.with(random.below(LOG.length), random.below(256)));
    } catch (error) {
      assert.ok(error instanceof CorruptLog);
      rejected++;
    }
  }
  assert.ok(rejected > 50);
});
