// The check that a new version fits in memory: on this server, or in each group of a cluster.
import { SLOTS } from "../../bytes/slots.ts";
import { TABLES_MEMORY_SHARE } from "../../limits.ts";
import { runNow } from "../../runtime/pacing.ts";
import { EvictableEstimate } from "../../store/store.ts";
import type { Version } from "../../tables/manifest.ts";
import { TableError } from "../../tables/table_error.ts";
import type { CommandContext } from "../context/context.ts";

/** What a page takes beyond its bytes: its slot's rounding, and its key with its index entry. */
const SLOT_FACTOR = 1.08;
const PAGE_KEY_BYTES = 72;
const MIB = 2 ** 20;

export function memoryOf({ bytes, pageCount }: Pick<Version, "bytes" | "pageCount">): number {
  return Math.ceil(bytes * SLOT_FACTOR + pageCount * PAGE_KEY_BYTES);
}

/** Throws unless this node has room for its share of the bytes, which follows from its slots. */
export function checkFit(c: CommandContext, addedBytes: number, freedBytes: number): void {
  const { store, services: { settings, cluster, searches } } = c;
  const listed = cluster?.slots.listedSlots ?? null;
  const share = listed === null ? 1 : listed.reduce((sum, each) => sum + each, 0) / SLOTS;
  const fits = (keptBytes: number): boolean =>
    keptBytes + share * addedBytes <= TABLES_MEMORY_SHARE * settings.maxmemoryBytes;
  const totals = store.totals();
  // The estimate may have to read every key.
  if (fits(totals.usedBytes)) return;
  const estimate = new EvictableEstimate(store.shards, searches);
  const keptBytes = runNow(estimate.unevictableBytes(settings.evictionPolicy, true, totals));
  const otherBytes = Math.max(0, keptBytes - share * freedBytes);
  if (fits(otherBytes)) return;
  const [added, others, limit] = [share * addedBytes, otherBytes, settings.maxmemoryBytes]
    .map((bytes) => `${(bytes / MIB).toFixed(1)} MiB`);
  const place = listed === null ? "" : ` in group ${cluster!.slots.ownGroup}`;
  throw new TableError(
    `the version does not fit${place}: it needs ${added} beside ${others} of keys that cannot be ` +
      `evicted, which exceeds nine tenths of the maxmemory of ${limit}`,
  );
}

/** TABLE._SHARD FIT added freed */
export function fitPart(c: CommandContext): void {
  checkFit(c, c.argInteger(2), c.argInteger(3));
  c.reply.ok();
}
