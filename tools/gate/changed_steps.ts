// The long tests that belong to the files that recent commits have changed.
import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import type { Step } from "./gate_steps.ts";

/** Folders in `src/`, and parts of their tests' paths. The contributor's guide has the same table. */
export const TESTS_BY_FOLDERS: Readonly<Record<string, string>> = {
  "store bytes": "unit/store sim/ fuzz/ e2e/memory",
  "commands keyspace engine scripts json acl pubsub":
    "commands/ unit/engine contract/ matrix/ fuzz/ e2e/clients",
  "wal persistence": "crash/ persistence/ unit/wal sim/log sim/ring",
  "disk_cache": "disk_cache missing_keys",
  "cli rdb table_format table_storage": "e2e/persistence e2e/tables import wal_tools",
  "cluster": "cluster sim/group sim/slot_moves",
  "server protocol runtime": "e2e/tcp e2e/http",
  "proxy": "proxy recordings",
  "search": "search ai_libraries",
  "startup config process threads telemetry dashboard":
    "e2e/operations e2e/packaging observability dashboard",
};

/**
 * Returns the files that the last `count` commits have changed, newest first. The oldest commit of a
 * shallow clone does not count, because it seems to add every file.
 */
export function changedFiles(root: string, count: number): string[] {
  const commits = [`--max-count=${count}`, "--first-parent", "-m", "--min-parents=1"];
  const args = ["log", ...commits, "--format=", "--name-only", "--no-renames", "-z"];
  try {
    const names = execFileSync("git", args, { cwd: root, encoding: "utf8", stdio: "pipe" });
    return [...new Set(names.split("\0").slice(0, -1))];
  } catch {
    // An archive has no history.
    return [];
  }
}

/**
 * Returns the steps that test the changed files. Each changed part of the project gets a step before
 * any gets a second one. The seed orders the steps within a part.
 */
export function changedSteps(
  steps: readonly Step[],
  changed: readonly string[],
  seed: number,
): Step[] {
  const hashes = new Map(
    steps.map((step) => [step, createHash("sha256").update(`${seed} ${step.name}`).digest()]),
  );
  const shuffled = steps.toSorted((a, b) => hashes.get(a)!.compare(hashes.get(b)!));
  const ranked = [...new Set(changed.flatMap(testsOf))].flatMap((tests) =>
    shuffled.filter(({ name }) => tests.split(" ").some((part) => name.includes(part)))
      .map((step, rank) => ({ step, rank }))
  );
  return [...new Set(ranked.sort((a, b) => a.rank - b.rank).map(({ step }) => step))];
}

function testsOf(path: string): string[] {
  if (path.endsWith("_test.ts")) return [path];
  if (/^(tools\/build\/|deploy\/|Dockerfile)/.test(path)) return ["e2e/packaging"];
  return Object.entries(TESTS_BY_FOLDERS)
    .filter(([folders]) => folders.split(" ").some((name) => path.startsWith(`src/${name}/`)))
    .map(([, tests]) => tests);
}
