// Closed-loop random GETs. As a program, it takes a `ReadLoad` as JSON and prints its `ReadResult`.
import { type Address, ValueClient } from "./value_client.ts";

export interface ReadLoad extends Address {
  readonly prefix: string;
  readonly keys: number;
  readonly valueBytes: number;
  readonly clients: number;
  readonly seconds: number;
  /** The pause after each reply. */
  readonly pauseMs?: number;
}

/** The result of a read load. Misses are excluded from all figures except `missPart`. */
export interface ReadResult {
  readonly perS: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
  readonly missPart: number;
}

export async function readRandomly(load: ReadLoad): Promise<ReadResult> {
  const timesMs: number[] = [], startMs = performance.now(), endMs = startMs + load.seconds * 1000;
  let misses = 0;
  await Promise.all(Array.from({ length: load.clients }, async () => {
    using client = await ValueClient.open(load, load.valueBytes);
    for (let sentMs; (sentMs = performance.now()) < endMs;) {
      const isHit = await client.get(`${load.prefix}${Math.floor(Math.random() * load.keys)};`);
      if (isHit) timesMs.push(performance.now() - sentMs);
      else misses++;
      if (load.pauseMs) await new Promise((resolve) => setTimeout(resolve, load.pauseMs));
    }
  }));
  const perS = timesMs.length * 1000 / (performance.now() - startMs);
  const sorted = Float64Array.from(timesMs).sort(),
    at = (part: number) => sorted[Math.floor(sorted.length * part)];
  return { perS, p50Ms: at(0.5), p99Ms: at(0.99), missPart: misses / (misses + sorted.length) };
}

if (import.meta.main) console.log(JSON.stringify(await readRandomly(JSON.parse(Deno.args[0]))));
