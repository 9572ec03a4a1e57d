// The WAL space that commands reserve, also for scattered arguments.
import assert from "node:assert/strict";
import { effectBytes, scatteredEffectBytes } from "../../../src/engine/effect_bytes.ts";
import { RequestBatch } from "../../../src/protocol/request_batch.ts";
import { LoggedPath } from "../../support/engine/logged_path.ts";

const RING_BYTES = 2 ** 20;

function batchOf(...places: readonly (readonly [start: number, end: number])[]): RequestBatch {
  const batch = new RequestBatch();
  places.forEach(([start, end], i) => {
    batch.argStart[i] = start;
    batch.argEnd[i] = end;
  });
  batch.argCount = places.length;
  return batch;
}

Deno.test("scatteredEffectBytes() is the same wherever the arguments are", () => {
  const inOrder = batchOf([0, 3], [3, 10], [10, 110]);
  const wanted = effectBytes(inOrder, 0, 3);
  assert.equal(scatteredEffectBytes(inOrder, 0, 3), wanted);
  const far = 2 ** 24;
  for (const places of [[far, 500, 0], [0, 500, far], [500, far, 0]]) {
    const batch = batchOf(
      [places[0], places[0] + 3],
      [places[1], places[1] + 7],
      [places[2], places[2] + 100],
    );
    assert.equal(scatteredEffectBytes(batch, 0, 3), wanted, places.join());
  }
});

Deno.test("a script that writes many small values finds log space for them", async () => {
  const logged = new LoggedPath([], RING_BYTES), { path } = logged;
  await path.lateReplies('EVAL "return 1" 0\r\n');
  for (const expiry of ["", ", 'EX', i * 10"]) {
    const set = `redis.call('SET', 'key:' .. i, string.rep('x', i)${expiry})`;
    for (let run = 0; run < 10; run++) {
      const reply = path.replies(`EVAL "for i = 1, 300 do ${set} end return 1" 0\r\n`);
      assert.equal(reply, ":1\r\n", `run ${run}${expiry}`);
      logged.write();
    }
  }
  assert.equal(path.replies("STRLEN key:300\r\n"), ":300\r\n");
});
