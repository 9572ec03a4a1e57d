// Which vectors the checks recompute over many weeks.
import assert from "node:assert/strict";
import { WeeklyJob } from "../../support/proxy/simulation/weekly_job.ts";

Deno.test("each week's edits are checked once, and then the oldest vector vouches for them", async () => {
  using job = new WeeklyJob();
  await job.week();
  for (let week = 0; week < 4; week++) {
    job.batches[week % 3].push(`edit${week}`);
    const along = week % 3 === 0 ? [] : [job.batches[week % 3][0]];
    const expected = ["a0", ...along, ...week > 0 ? [`edit${week - 1}`] : [], `edit${week}`];
    assert.deepEqual((await job.week()).sort(), expected);
  }
  job.restart();
  assert.deepEqual(await job.week(), ["a0", "edit3"]);
  assert.deepEqual(await job.week(), ["a0"]);
  assert.deepEqual(await job.week([["edit2"], ["edit3"], ["edit1"]]), ["edit2", "edit1"]);
});

Deno.test("two matches do not cover a week between them", async () => {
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
    const [path, batches] of [
      ["/v1/embeddings", [texts]],
      ["/v1/embeddings", single],
      ["/v1/models/m:embedContent", single],
    ] as const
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

Deno.test("code is sampled before longer prose, which has fewer tokens", async () => {
  using job = new WeeklyJob();
  job.batches = [["word".repeat(100), "f(x);".repeat(50)]];
  await job.week();
  assert.deepEqual(await job.week(), [job.batches[0][1]]);
});

Deno.test("a few hours of another model are noticed between the oldest and the newest vector", async () => {
  using job = new WeeklyJob();
  job.shiftOf = (weights) => weights - 1;
  for (const [weights, input] of [[1, "first"], [2, "other"], [1, "last"]] as const) {
    job.model.weights = weights;
    await job.expect(input, "miss");
    await job.skip(2);
  }
  await job.week([["first", "other", "last"]]);
  assert.equal(job.changeCount, 1);
});

Deno.test("a rollback is noticed although each model's vectors have matched in their time", async () => {
  using job = new WeeklyJob();
  job.shiftOf = (weights) => weights - 1;
  for (const weights of [1, 1, 2, 2]) {
    job.model.weights = weights;
    await job.week([[`of${weights}`]]);
  }
  job.model.weights = 1;
  assert.deepEqual(await job.week([["of1"], ["of2"]]), ["of1", "of2"]);
});

Deno.test("an old short sample and a new long one do not cover an old long vector", async () => {
  using job = new WeeklyJob();
  const [old, recent] = ["o".repeat(500), "r".repeat(500)];
  await job.week([["short", old]]);
  await job.week([["short", old, recent]]);
  assert.deepEqual(await job.week([["short"], [recent], [old]]), ["short", recent, old]);
});

Deno.test("a hit does not wait for its renewal, which is tried once", async () => {
  using job = new WeeklyJob("--proxy-revalidate", "1d");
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
