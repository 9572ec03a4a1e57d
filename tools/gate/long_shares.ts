// The part of the long suite that CI runs for a commit: a fixed core, and one share of the rest.
import { execFileSync } from "node:child_process";
import type { Step } from "./gate_steps.ts";

/** Raise this when `.ci/run` takes more than 20 minutes on two cores. */
export const SHARE_COUNT = 16;

export const CORE: readonly string[] = [
  "crash/kill",
  "crash/power_cut",
  "e2e/persistence/released_data",
  "e2e/cluster/released_cluster",
  "contract/redis_side_by_side",
  "matrix/matrix",
  "e2e/cluster/cluster_failover",
  "e2e/proxy/never_worse",
  "e2e/proxy/real_ollama",
  "unit/proxy/version_simulation",
  "sim/large_keys",
].map((name) => `tests/${name}_test.ts`);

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

/** Returns the core and one share, in their original order. All shares take about equally long. */
export function selectShare(steps: readonly Step[], share: number): Step[] {
  const totals: number[] = Array(SHARE_COUNT).fill(0), selected = new Set(CORE);
  const rest = steps.filter(({ name }) => !CORE.includes(name));
  for (const step of rest.sort((a, b) => costOf(b) - costOf(a))) {
    const shortest = totals.indexOf(Math.min(...totals));
    totals[shortest] += costOf(step);
    if (shortest + 1 === share) selected.add(step.name);
  }
  return steps.filter(({ name }) => selected.has(name));
}

/** Returns the seconds that a step adds to a run on two cores. */
function costOf({ isAlone, time }: Step): number {
  return isAlone ? time.seconds : time.cpuSeconds / 2;
}
