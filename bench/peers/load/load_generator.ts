// Runs the project's load generator in a separate process and returns its results.
import { fileURLToPath } from "node:url";
import { type Child, runChild, startChild } from "../servers/children.ts";
import type { Protocol } from "./requests.ts";

/**
 * `closed`: each connection sends a batch, waits for its replies, and sends the next.
 * `paced`: requests are sent on a schedule, whether or not replies have arrived.
 * `hold`: connections are opened, complete one request, and stay idle.
 * `large`: one connection writes and reads one large value in a loop.
 */
export type LoadMode = "closed" | "paced" | "hold" | "large";

export interface LoadSpec {
  readonly mode: LoadMode;
  readonly protocol: Protocol;
  readonly port: number;
  readonly connections: number;
  /** Requests per batch, `closed` only. */
  readonly pipeline: number;
  readonly keyCount: number;
  readonly keyBytes: number;
  readonly valueBytes: number;
  /** If above 1, every request is an MGET of that many keys. */
  readonly keysPerGet: number;
  /** Percent of requests that are SETs. */
  readonly setPercent: number;
  /** Requests per second over all connections, `paced` only. */
  readonly ratePerS: number;
  /** The duration of the unrecorded warm-up, and of the measurement after it. */
  readonly warmSeconds: number;
  readonly seconds: number;
  /** A request that each connection sends once, at the start. */
  readonly opening?: string;
  /**
   * A request appended to every batch, `closed` only. It is timed but not counted as an operation.
   */
  readonly closing?: string;
}

export interface LoadResult {
  /** Requests answered while recording, and in total including the warm-up. */
  readonly operations: number;
  readonly operationsTotal: number;
  readonly seconds: number;
  readonly misses: number;
  /** Values received, including the warm-up. Values plus misses must equal the keys requested. */
  readonly values: number;
  readonly errors: number;
  readonly firstError: string;
  readonly wrongLengths: number;
  /** Requests not sent because their connection already had 64 unanswered requests. */
  readonly stalled: number;
  /** Requests dropped because the generator itself fell behind. */
  readonly late: number;
  readonly latencyUsP50: number;
  readonly latencyUsP99: number;
  readonly latencyUsMax: number;
  /** The p99 of the `seconds` before recording began, `paced` only. Otherwise 0. */
  readonly latencyUsP99Warm: number;
}

/** The defaults describe a plain run of GETs. */
export const LOAD_DEFAULTS = {
  connections: 50,
  pipeline: 1,
  keyBytes: 16,
  valueBytes: 64,
  keysPerGet: 1,
  setPercent: 0,
  ratePerS: 0,
  warmSeconds: 1,
  seconds: 3,
} as const;

// The time allowed for startup. Opening 10,000 connections takes a few seconds, but a hung server
// must not stall the benchmark for minutes.
const START_SECONDS_MAX = 20;
const SLOWNESS_MAX = 10;

/** Runs the generator to completion. Throws its error text if it fails. */
export async function generateLoad(spec: LoadSpec): Promise<LoadResult> {
  const secondsMax = START_SECONDS_MAX + SLOWNESS_MAX * (spec.warmSeconds + spec.seconds);
  return JSON.parse(
    await runChild(Deno.execPath(), clientArguments(spec), secondsMax),
  ) as LoadResult;
}

/** Idle connections. `release()` closes them, and returns how many the server had closed. */
export interface HeldConnections {
  release(): Promise<number>;
}

/** Opens `spec.connections` connections and completes a request on each. Throws on failure. */
export async function holdConnections(spec: LoadSpec): Promise<HeldConnections> {
  const child: Child = startChild(Deno.execPath(), clientArguments(spec), {
    keepStdout: true,
    stdin: true,
  });
  const timer = setTimeout(() => void child.end("SIGKILL"), START_SECONDS_MAX * 1000);
  const line = await child.firstLine();
  clearTimeout(timer);
  if (line !== "ready") {
    await child.end("SIGKILL");
    throw new Error(
      `Cannot hold ${spec.connections} connections: ${child.stderrTail() || "no answer in time"}`,
    );
  }
  return {
    release: async () => {
      await child.closeStdin();
      const text = await child.stdoutText();
      await child.exited;
      const lost = Number(text.trim().split("\n")[1]);
      return Number.isInteger(lost) ? lost : spec.connections;
    },
  };
}

function clientArguments(spec: LoadSpec): string[] {
  const entry = fileURLToPath(new URL("./load_client.ts", import.meta.url));
  return ["run", "--no-prompt", "--allow-net", "--allow-read", entry, JSON.stringify(spec)];
}

/**
 * Validates a run of only GETs or MGETs, so that a server cannot look fast by replying wrongly.
 * Returns an error, or null if every key had a value of the right length, apart from at most
 * `missesMax` misses.
 */
export function wrongReplies(
  result: LoadResult,
  keysPerGet: number,
  missesMax: number,
): string | null {
  const asked = result.operationsTotal * keysPerGet;
  const { values, misses, errors, wrongLengths } = result;
  if (errors === 0 && wrongLengths === 0 && misses <= missesMax && values + misses === asked) {
    return null;
  }
  const reason = result.firstError === "" ? "" : ` ("${result.firstError}")`;
  return `${asked} keys were asked for: ${values} values (${wrongLengths} of wrong length), ` +
    `${misses} misses, ${errors} errors${reason}`;
}
