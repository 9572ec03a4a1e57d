// The part of the long suite that CI runs for a commit: a fixed core, tests of what has recently
// changed, and one share of the rest.
import { execFileSync } from "node:child_process";
import { changedSteps } from "./changed_steps.ts";
import type { Step } from "./gate_steps.ts";

/** Raise this when `.ci/run` often lacks the time for a whole share on two cores. */
export const SHARE_COUNT = 16;
/** What the tests of changed files may add to a run on two cores. */
const CHANGED_SECONDS_MAX = 80;
/** A longer step would displace many others, and several need large installations. */
const CHANGED_STEP_SECONDS_MAX = 35;

/** The part of the core that runs without a time limit. */
export const REQUIRED: readonly string[] = [
  "crash/kill",
  "crash/power_cut",
  "e2e/persistence/released_data",
  "e2e/persistence/both_runtimes",
  "e2e/operations/node_runtime",
  "e2e/cluster/released_cluster",
  "contract/redis_side_by_side",
  "matrix/matrix",
  "e2e/cluster/cluster_failover",
  "e2e/tables/table_model",
  "e2e/proxy/never_worse",
  "e2e/proxy/real_ollama",
  "unit/proxy/version_simulation",
  "sim/large_keys",
].map(testPath);

/** The rest of the core, which a slow machine leaves out to end in time. */
const PREFERRED: readonly string[] = [
  // These guard critical code, but would make `deno task test:short` too long.
  "e2e/proxy/no_harm",
  "e2e/tables/table_cluster",
  "e2e/tables/table_faults",
  "sim/list",
  "sim/log_of_streams",
  "unit/engine/bulk_writes",
  "unit/engine/repeated_names",
  "unit/persistence/load_paths",
  "unit/persistence/restart_replies",
  "unit/proxy/model_versions",
  "unit/proxy/vector_audits",
  "unit/store/eviction/eviction_guarantees",
  // These take the most further conditions per second, as measured by `deno task coverage`.
  "crash/wal_tools",
  "e2e/persistence/module_files",
  "fuzz/command_fuzz",
  "sim/group",
  "sim/json_patches",
  "sim/slot_moves",
  "unit/cluster/routing/group_queries",
  "unit/persistence/access_file",
  "unit/persistence/large_records",
  "unit/search/search_run",
].map(testPath);

export const CORE: readonly string[] = [...REQUIRED, ...PREFERRED];

function testPath(name: string): string {
  return `tests/${name}_test.ts`;
}

/** Returns the share of a commit, from 1 to SHARE_COUNT. */
export function shareOfCommit(hash: string = currentCommit()): number {
  return parseInt(hash.slice(0, 7), 16) % SHARE_COUNT + 1;
}

function currentCommit(): string {
  try {
    return execFileSync("git", ["rev-parse", "HEAD"], { encoding: "utf8", stdio: "pipe" });
  } catch {
    // An archive has no commit.
    return "0";
  }
}

/** Steps that run together, before those of the next part. */
export interface Part {
  readonly steps: readonly Step[];
  /** The fraction of the remaining time budget that they may use, or null if they always run. */
  readonly timeFraction: number | null;
}

export interface Plan {
  readonly parts: readonly Part[];
  /** Steps that test the changed files, but are in no part. */
  readonly omitted: readonly Step[];
}

/** Selects the core, tests of the changed files, and one share. Each keeps the order of `steps`. */
export function planShare(steps: readonly Step[], share: number, changed: readonly string[]): Plan {
  const rest = steps.filter(({ name }) => !CORE.includes(name));
  const rotating = selectShare(rest, share);
  const related = new Set<Step>();
  const omitted: Step[] = [];
  let secondsLeft = CHANGED_SECONDS_MAX;
  for (const step of changedSteps(rest, changed, share)) {
    if (step.time.seconds <= CHANGED_STEP_SECONDS_MAX && costOf(step) <= secondsLeft) {
      secondsLeft -= costOf(step);
      related.add(step);
      rotating.delete(step);
    } else if (!rotating.has(step)) omitted.push(step);
  }
  const parts: Part[] = [
    { steps: steps.filter(({ name }) => REQUIRED.includes(name)), timeFraction: null },
    { steps: steps.filter(({ name }) => PREFERRED.includes(name)), timeFraction: 1 },
    { steps: rest.filter((step) => related.has(step)), timeFraction: 1 / 2 },
    { steps: rest.filter((step) => rotating.has(step)), timeFraction: 1 },
  ];
  return { parts, omitted };
}

/** All shares take about equally long. */
function selectShare(steps: readonly Step[], share: number): Set<Step> {
  const totals: number[] = Array(SHARE_COUNT).fill(0);
  const selected = new Set<Step>();
  for (const step of steps.toSorted((a, b) => costOf(b) - costOf(a))) {
    const shortest = totals.indexOf(Math.min(...totals));
    totals[shortest] += costOf(step);
    if (shortest + 1 === share) selected.add(step);
  }
  return selected;
}

/** Returns the seconds that a step adds to a run on two cores. */
function costOf({ isAlone, time }: Step): number {
  return isAlone ? time.seconds : time.cpuSeconds / 2;
}
