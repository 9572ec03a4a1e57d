// Scans of indexes that are small enough for one step.
import assert from "node:assert/strict";
import { EnginePath } from "../../support/engine/engine_path.ts";

Deno.test("KEYS lists each key of its database once while small indexes split", async () => {
  const path = new EnginePath(), expected: string[] = [];
  for (let i = 0; i <= 2000; i++) {
    path.replies(`SELECT 1\r\nSET k0${i} v\r\nSELECT 0\r\nSET k${i} v\r\n`);
    expected.push(`k${i}`);
    if (i % 200 !== 0) continue;
    const reply = await path.lateReplies("KEYS *\r\n");
    assert.deepEqual(reply.match(/k\d+/g)!.toSorted(), expected.toSorted());
  }
});
