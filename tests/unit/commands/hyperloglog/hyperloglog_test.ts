// PFADD of many elements at once, against PFADD of one element at a time.
import assert from "node:assert/strict";
import { EnginePath } from "../../../support/engine/engine_path.ts";
import { command, ReplayedPath } from "../../../support/engine/replayed_path.ts";

Deno.test("PFADD stores the same bytes however its elements are batched, sparse or dense", () => {
  const path = new EnginePath();
  for (let round = 0; round < 12; round++) {
    const elements = Array.from({ length: 200 }, (_, i) => `${round}:${i}`);
    // Another sketch leaves its bytes in the working copy.
    path.replies(`PFADD batched ${elements.join(" ")}\r\nPFADD other ${elements.join("x ")}\r\n`);
    path.replies(elements.map((each) => `PFADD single ${each}\r\n`).join(""));
    assert.equal(path.replies("DIGEST single\r\n"), path.replies("DIGEST batched\r\n"));
  }
  assert.equal(path.replies("STRLEN single\r\n"), ":12304\r\n");
});

Deno.test("PFADD logs a dense sketch in proportion to its elements, and replays exactly", () => {
  const path: ReplayedPath = new ReplayedPath();
  for (const count of [3000, 2, 10, 140, 160, 400]) {
    const bytesBefore: number = path.writtenBytes;
    path.run(command("PFADD", "k", ...Array.from({ length: count }, (_, i) => `${count}:${i}`)));
    assert.ok(path.writtenBytes - bytesBefore <= 100 * count, `${count} elements`);
    assert.equal(path.replayed(1), path.state);
  }
});
