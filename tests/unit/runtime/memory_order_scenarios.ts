// Runs both threads of every lock-free protocol under the tracer and prints their accesses as JSON.
//
// Thread 0 writes and thread 1 reads. `memory_order_test.ts` says what each kind of protocol must never observe.
import {
  findScratch,
  label,
  trace,
  type TracedAccess,
} from "../../support/simulation/memory_tracer.ts";
import { Clock, createClockMemory } from "../../../src/clock.ts";
import { parseConfig } from "../../../src/config/config.ts";
import { createSettingsMemory, Settings } from "../../../src/config/settings.ts";
import {
  createClusterMemory,
  SharedClusterState,
} from "../../../src/process/shared_cluster_state.ts";
import { loadFloat } from "../../../src/runtime/seqlock.ts";
import { LOCK, WAITERS } from "../../../src/store/layout.ts";
import * as lock from "../../../src/store/shard_lock.ts";
import * as census from "../../../src/telemetry/namespace_census.ts";
import * as names from "../../../src/telemetry/namespace_metrics.ts";
import { createRingMemory, Ring } from "../../../src/wal/ring.ts";

export interface Scenario {
  readonly name: string;
  readonly kind: "seqlock" | "publication" | "wake-up" | "invalidation";
  readonly threads: readonly (readonly TracedAccess[])[];
}

const scenarios: Scenario[] = [];

function add(name: string, kind: Scenario["kind"], ...threads: (() => unknown)[]): void {
  scenarios.push({ name, kind, threads: threads.map((run, thread) => trace(thread, run)) });
}

/** Shared words of which the first has this name. */
function words(name: string): Int32Array {
  const view = new Int32Array(new SharedArrayBuffer(256));
  label(name, () => view[LOCK]);
  return view;
}

function shardLock(): void {
  const sequence = words("sequence"), other = words("other sequence"), data = words("data");
  const write = (begin: (words: Int32Array) => unknown) => () => {
    begin(sequence);
    data[0] = 1;
    lock.unlockWrite(sequence);
  };
  const read = () => {
    const begun = lock.beginRead(sequence);
    return [data[0], lock.validateRead(sequence, begun)];
  };
  add("a read during lockWrite()", "seqlock", write(lock.lockWrite), read);
  add("a read during tryHold()", "seqlock", write(lock.tryHold), read);
  add("the second read of a group", "seqlock", write(lock.lockWrite), () => {
    const otherBegun = lock.beginRead(other), begun = lock.beginRead(sequence);
    return [data[0], lock.validateRead(other, otherBegun), lock.validateReadAfter(sequence, begun)];
  });

  label("waiters", () => sequence[WAITERS]);
  lock.lockWrite(sequence);
  // Its last two accesses: it counts itself as a waiter and checks the lock once more.
  const waiter = trace(1, () => lock.lockWrite(sequence)).slice(-2);
  const holder = trace(0, () => lock.unlockWrite(sequence));
  scenarios.push({ name: "a waiter going to sleep", kind: "wake-up", threads: [holder, waiter] });
}

/** As `TrackedKeys` and its callers use the locks: a reader registers first, and a writer looks for registrations. */
function clientTracking(): void {
  const key = words("sequence"), value = words("data");
  const table = words("table sequence"), registration = words("registration");
  add("client tracking", "invalidation", () => {
    lock.lockWrite(key);
    value[0] = 1;
    const begun = lock.beginRead(table);
    return [registration[0], lock.validateRead(table, begun), lock.unlockWrite(key)];
  }, () => {
    lock.lockWrite(table);
    registration[0] = 1;
    lock.unlockWrite(table);
    const begun = lock.beginRead(key);
    return [value[0], lock.validateRead(key, begun)];
  });
}

function smallSeqlock(name: string, write: () => void, read: () => unknown): void {
  label("sequence", write, ({ kind }) => kind === "update");
  label("data", write, ({ kind, isAtomic }) => kind === "store" && !isAtomic);
  add(name, "seqlock", write, read);
}

function smallSeqlocks(): void {
  const sharedCensus = new census.SharedCensus(census.createCensusMemory());
  smallSeqlock("the namespace census", () => sharedCensus.write([]), () => sharedCensus.read());

  const cluster = new SharedClusterState(createClusterMemory());
  const facts = {
    name: "a",
    groups: [],
    epoch: 1,
    members: [],
    skipped: 0,
    loads: 0,
    problem: null,
  };
  smallSeqlock("the cluster's facts", () => cluster.setFacts(facts), () => cluster.facts);

  const memory = names.createNamespaceMemory(1), key = Uint8Array.of(97, 58);
  const write = () => new names.WorkerNamespaceMetrics(memory, 0).note(key, 0, 2, 1, 0);
  smallSeqlock("a namespace's name", write, () => new names.NamespaceMetrics(memory, 1).top());
  // The other slots are not involved.
  const { threads: [writer, reader], ...scenario } = scenarios.pop()!;
  const end = reader.findLastIndex(({ location }) => location === "sequence") + 1;
  scenarios.push({ ...scenario, threads: [writer, reader.slice(0, end)] });
}

function settings(): void {
  const parsed = parseConfig(new Map(), {}, { coreCount: 1, memoryBytes: 2 ** 30 });
  if ("error" in parsed) throw new Error(parsed.error);
  const swapped = new Settings(createSettingsMemory(parsed.ok));
  label("flag", () => swapped.databaseVersion);
  label("data", () => swapped.databaseAt(0));
  add(
    "SWAPDB",
    "publication",
    () => swapped.swapDatabases(0, 1),
    () => [swapped.databaseVersion, swapped.databaseAt(0)],
  );
}

/** A thread that sees the correction for a clock that was set back must not add it to a reading from before the step. */
function clock(): void {
  const wall = words("data"), memory = createClockMemory(), time = new Clock(memory, () => wall[0]);
  const AHEAD = 3;
  label("flag", () => new Float64Array(memory)[AHEAD]);
  wall[0] = 5000;
  time.nowMs();
  add("the wall clock being set back", "publication", () => {
    wall[0] = 4500;
    time.nowMs();
  }, () => time.nowMs());
}

/** A float64 that announces other data, and one that other data announces. */
function floatCell(name: string, write: () => unknown, read: () => unknown): void {
  const data = words("data"), flag = words("flag");
  label("flag", read);
  add(`${name}, stored last`, "publication", () => [data[0] = 1, write()], () => [read(), data[0]]);
  label("data", read);
  add(
    `${name}, stored first`,
    "publication",
    () => [write(), flag[0] = 1],
    () => [flag[0], read()],
  );
}

function floatCells(): void {
  const clusterState = new SharedClusterState(createClusterMemory()),
    ring = new Ring(createRingMemory(4096));
  for (const name of ["mandateEndsAtMs", "expiryBoundMs"] as const) {
    floatCell(name, () => clusterState[name] = 1, () => clusterState[name]);
  }
  floatCell(
    "the WAL's disk bound",
    () => ring.setNumber("bytesMax", 1),
    () => ring.number("bytesMax"),
  );
}

findScratch(() => loadFloat(new Float64Array(1), 0));
shardLock();
clientTracking();
smallSeqlocks();
settings();
clock();
floatCells();
console.log(JSON.stringify(scenarios));
