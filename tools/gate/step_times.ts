// The recorded elapsed and CPU time of each step, from which the runner plans. `--record` renews it.

export interface StepTime {
  readonly seconds: number;
  /** Includes the servers that the step starts. */
  readonly cpuSeconds: number;
}

export type StepTimes = ReadonlyMap<string, StepTime>;

/** Assumed for a step that was never recorded. */
export const UNKNOWN_TIME: StepTime = { seconds: 30, cpuSeconds: 20 };

const FILE = new URL("step_times.tsv", import.meta.url);
const HEADING = "seconds\tCPU seconds\tstep";

export function readStepTimes(): Map<string, StepTime> {
  const rows = Deno.readTextFileSync(FILE).trim().split(/\r?\n/).slice(1);
  return new Map(rows.map((row) => {
    const [seconds, cpuSeconds, name] = row.split("\t");
    return [name, { seconds: Number(seconds), cpuSeconds: Number(cpuSeconds) }];
  }));
}

/** Saves the times of the steps in `names`, which drops those of deleted files. */
export function writeStepTimes(times: StepTimes, names: readonly string[]): void {
  const rows = names.filter((name) => times.has(name)).sort().map((name) => {
    const { seconds, cpuSeconds } = times.get(name)!;
    return `${Math.ceil(seconds)}\t${Math.ceil(cpuSeconds)}\t${name}`;
  });
  Deno.writeTextFileSync(FILE, [HEADING, ...rows, ""].join("\n"));
}
