// Runs redis-benchmark or valkey-benchmark and parses its results.
import { runChild } from "../servers/children.ts";

export interface RedisBenchmarkSpec {
  readonly port: number;
  readonly clients: number;
  readonly pipeline: number;
  readonly operations: number;
  readonly keyCount: number;
  /** The value size for redis-benchmark's built-in tests. */
  readonly valueBytes?: number;
  /** The name of a built-in test, or the words of a custom command. */
  readonly command: "get" | "set" | readonly string[];
  /**
   * Appends an argument of this length via stdin, since a command-line argument is limited to 128
   * KiB.
   */
  readonly lastArgumentBytes?: number;
  /** Opens a connection for each request. */
  readonly reconnects?: boolean;
  readonly usesTls?: boolean;
}

export interface RedisBenchmarkResult {
  readonly throughputPerS: number;
  readonly latencyUsP50: number;
  readonly latencyUsP99: number;
  readonly latencyUsMax: number;
}

// The CSV columns after the test's name: rps, then avg, min, p50, p95, p99 and max latency in ms.
const COLUMNS_AFTER_NAME = 7;

/**
 * Parses the last row of redis-benchmark's `--csv` output. Columns are counted from the right,
 * because the first is the whole command and may contain commas. Throws on any other output.
 */
export function parseRedisBenchmarkCsv(text: string): RedisBenchmarkResult {
  const lines = text.trim().split("\n");
  const header = lines.findIndex((line) => line.startsWith('"test","rps"'));
  const cells = (lines.at(-1) ?? "").split(",").slice(-COLUMNS_AFTER_NAME)
    .map((cell) => Number(cell.replaceAll('"', "")));
  if (
    header < 0 || header === lines.length - 1 || cells.length < COLUMNS_AFTER_NAME ||
    cells.some(Number.isNaN)
  ) {
    throw new Error(`Cannot read redis-benchmark's table: received "${text.slice(0, 200)}"`);
  }
  return {
    throughputPerS: cells[0],
    latencyUsP50: cells[3] * 1000,
    latencyUsP99: cells[5] * 1000,
    latencyUsMax: cells[6] * 1000,
  };
}

let found: string | null | undefined;

/** Returns the name of the installed benchmark program, or null. */
export async function findRedisBenchmark(): Promise<string | null> {
  if (found !== undefined) return found;
  found = null;
  for (const command of ["redis-benchmark", "valkey-benchmark"]) {
    try {
      await runChild(command, ["--version"], 10);
      found = command;
      break;
    } catch (error) {
      if (!(error instanceof Deno.errors.NotFound)) throw error;
    }
  }
  return found;
}

/** Runs redis-benchmark for at most `secondsMax`. Throws if the server replies with an error. */
export async function runRedisBenchmark(
  executable: string,
  spec: RedisBenchmarkSpec,
  secondsMax: number,
): Promise<RedisBenchmarkResult> {
  const args = ["-h", "127.0.0.1", "-p", `${spec.port}`, "--csv"];
  args.push("-c", `${spec.clients}`, "-P", `${spec.pipeline}`, "-n", `${spec.operations}`);
  args.push("-r", `${spec.keyCount}`);
  if (spec.valueBytes !== undefined) args.push("-d", `${spec.valueBytes}`);
  if (spec.reconnects === true) args.push("-k", "0");
  if (spec.usesTls === true) args.push("--tls", "--insecure");
  if (spec.lastArgumentBytes !== undefined) args.push("-x");
  if (typeof spec.command === "string") args.push("-t", spec.command);
  else args.push(...spec.command);
  const stdin = "x".repeat(spec.lastArgumentBytes ?? 0);
  return parseRedisBenchmarkCsv(await runChild(executable, args, secondsMax, stdin));
}
