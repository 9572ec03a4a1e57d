// suite: long
// The WAL bytes, peak memory and evictions of every write command, against a small and a hundred
// times larger key and database. `deno task bench:growth writes` measures the times of these rows.
import assert from "node:assert/strict";
import { knownBreaches, titleOf } from "../../bench/growth/writes/known_breaches.ts";
import {
  exactBreaches,
  type Measure,
  SWEEP_FACTOR,
  type WriteCost,
} from "../../bench/growth/writes/law.ts";
import { DATASETS, type Row } from "../../bench/growth/writes/rows.ts";
import { SweptServer } from "../../bench/growth/writes/swept_server.ts";

/** Even the small collections have their large form at this size. */
const KEY_COUNT: number = 52;
/** Leases are not persisted. Outside a cluster, SYNC can only confirm definitions. */
const UNLOGGED: RegExp = /^(LEASE|FT\._SHARD SYNC) /;

/** Counts evictions in a second run, because a full cache caps the peak of memory. */
async function costOf(server: SweptServer, row: Row, hasSnapshot: boolean): Promise<WriteCost> {
  const roomy: WriteCost = await server.measure(row, { hasSnapshot, isFull: false });
  const full: WriteCost = await server.measure(row, { hasSnapshot, isFull: true });
  return { ...roomy, evictions: full.evictions };
}

function describe(small: WriteCost, large: WriteCost): string {
  return `logged ${small.loggedBytes} and ${large.loggedBytes} bytes, ` +
    `took ${small.peakBytes} and ${large.peakBytes} bytes, evicted ${large.evictions} keys`;
}

for (const dataset of DATASETS) {
  Deno.test(`a write costs what it changes, unless it is a known breach: ${dataset.name}`, async () => {
    await using smallServer: SweptServer = new SweptServer(dataset, KEY_COUNT);
    await using largeServer: SweptServer = new SweptServer(dataset, KEY_COUNT * SWEEP_FACTOR);
    const problems: string[] = [];
    for (const row of dataset.rows) {
      for (const hasSnapshot of [false, true]) {
        const title: string = titleOf(dataset, row, hasSnapshot);
        const small: WriteCost = await smallServer.measure(row, { hasSnapshot, isFull: false });
        const large: WriteCost = await costOf(largeServer, row, hasSnapshot);
        if (large.loggedBytes === 0 && !UNLOGGED.test(row.command)) {
          problems.push(`${title} changes nothing`);
        }
        const found: Measure[] = exactBreaches(row, small, large);
        const known: Set<Measure> = new Set(knownBreaches(dataset, row, hasSnapshot));
        known.delete("time");
        if (known.symmetricDifference(new Set(found)).size === 0) continue;
        problems.push(
          `${title} breaks [${found}], known_breaches.ts lists [${[...known]}]: ` +
            describe(small, large),
        );
      }
    }
    assert.ok(problems.length === 0, problems.join("\n"));
  });
}
