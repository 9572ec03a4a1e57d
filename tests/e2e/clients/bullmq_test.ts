// suite: long
// BullMQ, a Node job queue, against a real server: retries, delays, priorities and child jobs.
//
// Its scripts keep jobs in hashes, lists and sorted sets, its workers wait in BZPOPMIN, and events are a stream.
import assert from "node:assert/strict";
import { FlowProducer, type Job, Queue, QueueEvents, Worker } from "bullmq";
import { startServer } from "../../support/servers/server.ts";

const DELAY_MS = 300;
const TIMEOUT_MS = 20_000;

interface Task {
  readonly text: string;
}

Deno.test("BullMQ's jobs support retries, delays, priorities and children", async () => {
  await using server = await startServer({
    workers: 2,
    flags: ["--maxmemory-policy", "noeviction"],
  });
  const connection = { host: "127.0.0.1", port: server.port, maxRetriesPerRequest: null };
  const queue = new Queue<Task, string>("texts", { connection });
  const events = new QueueEvents("texts", { connection }), flows = new FlowProducer({ connection });
  const done: string[] = [];
  const worker = new Worker<Task, string>("texts", async (job: Job<Task, string>) => {
    const { data: { text }, name, attemptsMade } = job;
    if (name === "flaky" && attemptsMade < 2) throw new Error(`attempt ${attemptsMade}`);
    if (name === "hopeless") throw new Error("hopeless");
    const children = Object.values(await job.getChildrenValues<string>()).sort();
    done.push(text);
    return [text.toUpperCase(), ...children].join(" ");
  }, { connection, autorun: false });
  const result = (job: Job<Task, string>) => job.waitUntilFinished(events, TIMEOUT_MS);
  try {
    await events.waitUntilReady();

    // Nobody takes them yet, so their priorities decide.
    const ranked = await queue.addBulk(
      [["third", 3], ["first", 1], ["second", 2]].map(([text, priority]) => ({
        name: "ranked",
        data: { text: String(text) },
        opts: { priority: Number(priority) },
      })),
    );
    assert.deepEqual(await queue.getJobCounts("prioritized", "waiting"), {
      prioritized: 3,
      waiting: 0,
    });
    const running = worker.run();
    assert.deepEqual(await Promise.all(ranked.map(result)), ["THIRD", "FIRST", "SECOND"]);
    assert.deepEqual(done, ["first", "second", "third"]);

    const retried = await queue.add(
      "flaky",
      { text: "retried" },
      { attempts: 3, backoff: { type: "fixed", delay: 10 } },
    );
    assert.equal(await result(retried), "RETRIED");
    assert.equal((await queue.getJob(retried.id!))?.attemptsMade, 3);
    const failed = await queue.add("hopeless", { text: "" }, { attempts: 2 });
    await assert.rejects(result(failed), /hopeless/);
    assert.deepEqual((await queue.getFailed()).map(({ id }) => id), [failed.id]);

    const distant = await queue.add("plain", { text: "never" }, { delay: 3_600_000 });
    assert.equal(await distant.getState(), "delayed");
    await distant.remove();
    const addedAtMs = Date.now();
    const delayed = await queue.add("plain", { text: "later" }, { delay: DELAY_MS });
    assert.equal(await result(delayed), "LATER");
    assert.ok(Date.now() - addedAtMs >= DELAY_MS);

    const { job: parent } = await flows.add({
      name: "plain",
      queueName: "texts",
      data: { text: "parent" },
      children: ["one", "two"].map((text) => ({
        name: "plain",
        queueName: "texts",
        data: { text },
      })),
    });
    assert.equal(await result(parent), "PARENT ONE TWO");
    assert.deepEqual(done.slice(-3).sort(), ["one", "parent", "two"]);
    assert.equal(done.at(-1), "parent");

    await worker.close();
    await running;
  } finally {
    await Promise.all([worker.close(), events.close(), flows.close(), queue.close()]);
  }
});
