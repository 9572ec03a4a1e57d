// Splitting logged commands that exceed the limits on a request.
import assert from "node:assert/strict";
import { splitCommand } from "../../../../src/cli/transfer/long_commands.ts";

Deno.test("splitCommand() repeats the options, and keeps pairs together and in order", () => {
  const pairs = Array.from({ length: 3000 }, (_, i) => String(i)).with(10, "1".repeat(1 << 20));
  for (const header of [["ZADD", "key", "GT", "CH"], ["HSET", "key"], ["MSET"]]) {
    const pieces = splitCommand(header[0], [...header, ...pairs])!;
    assert.deepEqual(pieces.map(({ length }) => length - header.length), [12, 1000, 1000, 988]);
    for (const piece of pieces) assert.deepEqual(piece.slice(0, header.length), header);
    assert.deepEqual(pieces.flatMap((piece) => piece.slice(header.length)), pairs);
  }
});
