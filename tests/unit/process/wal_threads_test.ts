// When the main thread starts the snapshot thread.
import assert from "node:assert/strict";
import type { MessageFromLog } from "../../../src/process/wal_messages.ts";
import {
  type LogThread,
  LogThreads,
  type LogThreadsOptions,
} from "../../../src/process/wal_threads.ts";
import { until } from "../../support/polling.ts";

function open(isNew: boolean, canSpawn = () => true) {
  const threads = new Map<string, EventTarget>(), spawned: string[] = [];
  const keeperStarted = Promise.withResolvers<void>();
  const spawn = (name: string) => {
    spawned.push(name);
    if (name === "keeper") keeperStarted.resolve();
    threads.set(name, Object.assign(new EventTarget(), { postMessage() {}, terminate() {} }));
    return threads.get(name) as unknown as LogThread;
  };
  const options: Partial<LogThreadsOptions> = {
    clusterMemory: null,
    spawn,
    canSpawn,
    onLoaded() {},
    askStop() {},
  };
  const log = new LogThreads(options as LogThreadsOptions);
  const say = (name: string, data: MessageFromLog) =>
    threads.get(name)!.dispatchEvent(new MessageEvent("message", { data }));
  say("log", { type: "loaded", serverId: new Uint8Array(16), isNew });
  return { log, say, spawned, keeperStarted: keeperStarted.promise };
}

Deno.test("the snapshot thread starts with existing data, or when the WAL thread asks", () => {
  assert.deepEqual(open(false).spawned, ["log", "keeper"]);
  const { say, spawned } = open(true);
  assert.deepEqual(spawned, ["log"]);
  say("log", { type: "needsSnapshots" });
  assert.deepEqual(spawned, ["log", "keeper"]);
});

Deno.test("SAVE on an empty server starts the snapshot thread, once", async () => {
  const { log, say, spawned } = open(true), saved = log.snapshot();
  say("keeper", { type: "snapshot", id: 1, error: null });
  assert.equal(await saved, null);
  say("log", { type: "needsSnapshots" });
  assert.deepEqual(spawned, ["log", "keeper"]);
});

Deno.test("the snapshot thread waits for free file descriptors", async () => {
  let hasFiles = false;
  const { log, say, spawned, keeperStarted } = open(true, () => hasFiles);
  say("log", { type: "needsSnapshots" });
  assert.equal(await log.snapshot(), "too many open files");
  assert.deepEqual(spawned, ["log"]);
  hasFiles = true;
  await keeperStarted;
});

Deno.test("a snapshot thread that runs out of descriptors while it starts is started again", async () => {
  let hasFiles = true;
  const { log, say, spawned } = open(true, () => hasFiles), saved = log.snapshot();
  hasFiles = false;
  say("keeper", { type: "failed", error: "Too many open files", environment: false });
  assert.equal(await saved, "too many open files");
  hasFiles = true;
  await until("it is spawned", () => spawned.length, (count) => count === 3);
});

Deno.test("a graph that is due starts the snapshot thread, and a change of indexes does not", () => {
  const { log, spawned } = open(true);
  log.updateGraphs(false);
  assert.deepEqual(spawned, ["log"]);
  log.updateGraphs(true);
  assert.deepEqual(spawned, ["log", "keeper"]);
});

Deno.test("a shutdown succeeds after 5 s if only the saving of graphs has not ended", async () => {
  const { log, say } = open(true);
  const stopped = log.stop();
  const { setTimeout } = globalThis;
  const delaysMs: number[] = [];
  const fireSoon = (fire: () => void, ms: number) => {
    delaysMs.push(ms);
    return setTimeout(fire, 0);
  };
  Object.assign(globalThis, { setTimeout: fireSoon });
  say("log", { type: "closed" });
  Object.assign(globalThis, { setTimeout });
  assert.deepEqual([await stopped, delaysMs], [true, [5000]]);
});
