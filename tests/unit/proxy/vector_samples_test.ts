// Which vectors the checks recompute over many weeks.
import assert from "node:assert/strict";
import { HEAP } from "../../../src/proxy/store/cache_entry.ts";
import { CheckCoverage } from "../../../src/proxy/retention/check_coverage.ts";
import {
  type Check,
  decodeRecord,
  EMPTY_RECORD,
  encodeRecord,
} from "../../../src/proxy/retention/check_record.ts";
import { WeeklyJob } from "../../support/proxy/simulation/weekly_job.ts";
import { SEED } from "../../support/seed.ts";
import { randomFrom } from "../../support/store/store_access.ts";

const HOUR_MS = 3_600_000;

Deno.test("each week's edits are checked once, and then the oldest vector vouches for them", async () => {
  using job = new WeeklyJob();
  await job.week();
  for (let week = 0; week < 4; week++) {
    job.batches[week % 3].push(`edit${week}`);
    const expected = ["a0", ...week > 0 ? [`edit${week - 1}`] : [], `edit${week}`];
    assert.deepEqual((await job.week()).sort(), expected);
  }
  job.restart();
  assert.deepEqual(await job.week(), ["a0", "edit3"]);
  assert.deepEqual(await job.week(), ["a0"]);
  assert.deepEqual(await job.week([["edit2"], ["edit3"], ["edit1"]]), ["edit2", "edit1"]);
});

Deno.test("a group does not vouch for a week between its members", async () => {
  using job = new WeeklyJob();
  job.shiftOf = (weights) => weights - 1;
  for (const [weights, input] of [[1, "first"], [2, "other"], [1, "last"]] as const) {
    job.model.weights = weights;
    await job.week([[input]]);
  }
  await job.week([["first", "last"]]);
  assert.deepEqual(await job.week([["first", "last"], ["other"]]), ["first", "other"]);
});

Deno.test("ten changes of 2 % each are noticed whenever they add up", async () => {
  for (const path of ["/v1/embeddings", "/v1/models/m:embedContent"]) {
    using job = new WeeklyJob();
    job.path = path;
    for (let step = 0; step <= 10; step++) {
      job.shiftOf = () => 0.02 * step;
      assert.equal((await job.week([["a"], ["b"]])).includes("b"), step % 2 === 0, `${step}`);
    }
    assert.equal(job.changeCount, 5);
  }
});

Deno.test("a new limit on the length of inputs is noticed in any order of the inputs", async () => {
  const texts = [5, 60, 300, 310, 320, 600, 610].map((length) => "x".repeat(length));
  const single = texts.map((text) => [text]);
  for (
    const [path, batches] of [["/v1/embeddings", [texts]], ["/v1/embeddings", single], [
      "/v1/models/m:embedContent",
      single,
    ]] as const
  ) {
    using job = new WeeklyJob();
    job.path = path;
    job.batches = [...batches];
    await job.week();
    assert.equal((await job.week()).length, batches.length === 1 ? 2 : 3);
    job.shiftOf = (_, input) => input.length > 500 ? 0.6 : 0;
    const computed = await job.week();
    assert.ok(texts.slice(-2).every((text) => computed.includes(text)), path);
  }
});

Deno.test("a change that moves only short inputs is noticed in every batch", async () => {
  using job = new WeeklyJob();
  for (const batch of job.batches) batch.push(batch[0].repeat(100));
  await job.week();
  assert.deepEqual(await job.week(), ["a0", "a0".repeat(100)]);
  job.shiftOf = (_, input) => input.length < 10 ? 0.06 : 0.01;
  assert.deepEqual(new Set(await job.week()), new Set(job.batches.flat()));
});

Deno.test("vectors from before a known change are not renewed, even if their sample matches", async () => {
  using job = new WeeklyJob();
  await job.week();
  job.shiftOf = (_, input) => input === "a0" ? 1 : 0;
  await job.week();
  assert.deepEqual(await job.week([job.batches[1]]), ["b0"]);
  await job.wait(1);
  assert.ok(!job.store.operations.includes("extend"));
});

Deno.test("code is sampled before longer prose, which has fewer tokens", async () => {
  using job = new WeeklyJob();
  job.batches = [["word".repeat(100), "f(x);".repeat(50)]];
  await job.week();
  assert.deepEqual(await job.week(), [job.batches[0][1]]);
});

Deno.test("months of steady traffic need few stored checks", () => {
  let checks: readonly Check[] = [];
  for (let hour = 100; hour < 3000; hour++) {
    const nowMs = hour * HOUR_MS;
    const times = { sinceMs: nowMs - 24 * HOUR_MS, markedAtMs: 0, mismatches: [] };
    checks = new CheckCoverage(checks, times).withMatches([{
      storedAtMs: nowMs - 25 * HOUR_MS,
      size: 9,
    }], nowMs);
  }
  assert.equal(checks.length, 26);
});

Deno.test("decodeRecord() reads back what it has written, and survives any bytes", () => {
  const { below } = randomFrom(SEED);
  const check = { fromMs: 1, matchedAtMs: 2, toMs: 3, sizeMax: 4, group: 5 };
  const record = { noise: { distance: 0.1, measuredAtMs: 6 }, checks: [check, check] };
  assert.deepEqual(decodeRecord(encodeRecord(record, HEAP)), record);
  assert.equal(decodeRecord(encodeRecord(record, HEAP).subarray(0, -1)), EMPTY_RECORD);
  for (let i = 0; i < 500; i++) {
    const value = Uint8Array.of(
      77,
      70,
      67,
      49 + below(2),
      ...Array.from({ length: 96 }, () => below(256)),
    );
    const { checks } = decodeRecord(value.subarray(0, below(2) ? 100 : below(100)));
    const times = { sinceMs: 50, markedAtMs: 0, mismatches: [] };
    const vector = { storedAtMs: 10, size: 1 };
    const added = new CheckCoverage(checks, times).withMatches([vector], 60);
    assert.equal(new CheckCoverage(added, times).isDue(vector), false);
  }
});

Deno.test("a check in the format of 0.5.0 vouches until it lapses", async () => {
  using job = new WeeklyJob();
  await job.week();
  await job.week();
  const [key, value] = [...job.store.values].find(([key]) => key.endsWith(":checks"))!;
  const [{ fromMs, matchedAtMs }] = decodeRecord(value).checks;
  const times = new Uint8Array(Float64Array.of(fromMs, matchedAtMs).buffer);
  job.store.values.set(key, Uint8Array.of(...new TextEncoder().encode("MFC1"), ...times));
  await job.expect("a0 c7", "hit");
  assert.deepEqual(await job.week(), ["a0"]);
  assert.equal(decodeRecord(job.store.values.get(key)!).checks[0].group, 1);
});

Deno.test("a hit does not wait for its renewal, which is tried once", async () => {
  using job = new WeeklyJob();
  await job.week();
  job.store.delayMs = (operation) => operation === "extend" ? 60_000 : 0;
  await job.week([["a0"]]);
  await job.wait(1);
  const startMs = Date.now();
  await job.expect("b0", "hit");
  assert.ok(Date.now() - startMs < 1000);
  await job.skip(0.1);
  for (let i = 0; i < 5; i++) {
    await job.expect("b0", "hit");
    await job.skip(0.05);
  }
  // One more follows if the hour has changed.
  assert.ok([2, 3].includes(job.store.operations.filter((it) => it === "extend").length));
});
