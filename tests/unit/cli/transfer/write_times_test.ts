// The dating of replicated writes, and the conversion of their relative TTLs.
import assert from "node:assert/strict";
import { withAbsoluteTtl, WriteTimes } from "../../../../src/cli/transfer/write_times.ts";

Deno.test("WriteTimes dates a write by the first sign of it", () => {
  const times = new WriteTimes();
  for (const [offset, atMs] of [[10, 1000], [50, 2001], [60, 2002], [30, 8000], [70, 9000]]) {
    times.note(offset, atMs);
  }
  assert.deepEqual([10, 11, 30, 60, 61].map((offset) => times.advanceTo(offset)), [
    1000,
    2020,
    2020,
    2020,
    9000,
  ]);
});

Deno.test("withAbsoluteTtl() converts relative TTLs only", () => {
  const cases = [
    ["EXPIRE k 2", "PEXPIREAT k 2100"],
    ["PEXPIRE k 9000000000000000000", `PEXPIREAT k ${Number.MAX_SAFE_INTEGER}`],
    ["SETEX k 2 v", "SET k v PXAT 2100"],
    ["SET k v PX 2", "SET k v PXAT 102"],
    ["RESTORE k 2 v REPLACE", "RESTORE k 102 v REPLACE ABSTTL"],
    ["RESTORE k 2 v ABSTTL"],
    ["RESTORE k 0 v"],
    ["SET k EX"],
    ["SET k v PXAT 2"],
  ];
  for (const [logged, expected = logged] of cases) {
    const words = logged.split(" ");
    assert.equal(withAbsoluteTtl(words[0], words, 100).join(" "), expected);
  }
});
