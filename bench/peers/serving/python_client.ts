// Runs a workload whose client is a Python script.
import { fileURLToPath } from "node:url";
import { pythonWith } from "../../../tests/support/needs.ts";
import { runChild } from "../servers/children.ts";
import type { Peer, RunningServer } from "../servers/peers.ts";
import type { Bench, Sample } from "../workloads/workload.ts";
import { withServers } from "./contenders.ts";

const SECONDS_MAX = 3600;

/** Starts the peers, and runs a script that needs Feast. */
export async function runPythonClient(
  bench: Bench,
  peers: readonly Peer[],
  group: string,
  script: string,
): Promise<void> {
  const python = pythonWith("feast");
  if (python === null) return bench.say(`${group} is left out: no python3 on PATH has Feast`);
  const job = { rows: bench.sizes.hashes, folder: Deno.makeTempDirSync({ dir: bench.scratchDir }) };
  await withServers(bench, peers, group, (running) => {
    return runScript(bench, running, group, python, script, job);
  });
}

/**
 * Runs a script of this folder with the job as JSON in its argument. The last line of its output has
 * the samples as JSON, and earlier lines are for the user.
 */
export async function runScript(
  bench: Bench,
  running: readonly RunningServer[],
  group: string,
  python: string,
  script: string,
  details: object,
): Promise<void> {
  const path = fileURLToPath(new URL(script, import.meta.url));
  const { runs, warmSeconds, seconds } = bench.sizes;
  const servers = running.map(({ peer, port, pid }) => ({ name: peer.name, port, pid }));
  const job = JSON.stringify({ servers, runs, warmSeconds, seconds, ...details });
  try {
    const output = await runChild(python, ["-B", path, job], SECONDS_MAX);
    const lines = output.trimEnd().split("\n");
    const results: Omit<Sample, "group" | "driver">[] = JSON.parse(lines.pop()!);
    for (const line of lines) bench.say(line);
    for (const result of results) bench.record({ ...result, group, driver: "python" });
  } catch (error) {
    bench.fail("all", group, error);
  }
}
