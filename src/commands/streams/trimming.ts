// Trimming of a stream's oldest entries, for XADD and XTRIM.
import { StreamId } from "../../bytes/stream_id.ts";
import { ROW_LOG_BYTES } from "../../keyspace/stream_access.ts";
import type { Group, Stream } from "../../store/store.ts";
import type { CommandContext } from "../context/context.ts";
import { acknowledge } from "./entry_deletion.ts";
import type { TrimOptions } from "./stream_arguments.ts";

/**
 * Redis's limits on the entries and bytes of one radix tree node. Approximate trimming (`~`)
 * imitates Redis by removing only whole nodes.
 */
const NODE_ENTRIES = 100;
const NODE_BYTES = 4_096;
const ZERO_ID = new StreamId();

/** A range of consecutive entries. */
interface Run {
  readonly first: StreamId;
  last: StreamId;
  count: number;
}

/**
 * What trimming will remove. It is planned first, because its WAL size must be known before
 * anything changes.
 */
export interface TrimPlan {
  readonly runs: readonly Run[];
  readonly references: readonly { readonly group: Group; readonly id: StreamId }[];
}

/**
 * Plans which entries to trim. Returns null if there are none. `entriesAdded` includes an entry
 * that XADD is adding.
 */
export function planTrim(
  stream: Stream,
  trimming: TrimOptions,
  entriesAdded: number,
): TrimPlan | null {
  const count = countToTrim(stream, trimming, entriesAdded), { policy } = trimming;
  if (count <= 0) return null;
  const groups = policy === "KEEPREF" ? [] : stream.groups.all();
  if (policy === "ACKED" && groups.length > 0) {
    return { runs: acknowledgedRuns(stream, groups, trimming, count), references: [] };
  }
  if (!stream.seekRank(count - 1)) return null;
  const last = stream.id.clone();
  const references = groups.flatMap((group) =>
    stream.groups.pending(group.number, 0, { last }).filter(({ id }) => stream.has(id))
      .map(({ id }) => ({ group, id }))
  );
  return { runs: [{ first: ZERO_ID, last, count }], references };
}

/** Returns up to `countMax` of the oldest entries that every group has read and acknowledged. */
function acknowledgedRuns(
  stream: Stream,
  groups: readonly Group[],
  { maxLength, minId }: TrimOptions,
  countMax: number,
): Run[] {
  const last = groups.map(({ lastId }) => lastId).reduce((a, b) => a.compare(b) < 0 ? a : b);
  const runs: Run[] = [];
  let run: Run | null = null;
  // Seek again for each entry, because looking up a pending entry moves the cursor.
  for (let left = countMax, next = new StreamId(); left > 0 && stream.seek(next);) {
    const id = stream.id.clone();
    if (id.compare(last) > 0 || maxLength < 0 && id.compare(minId) >= 0) break;
    // The greatest ID has no successor, so it is the last one to examine.
    if (!next.copy(id).increment()) left = 0;
    if (groups.some(({ number }) => stream.groups.findPending(number, id) !== null)) {
      run = null;
      continue;
    }
    if (run === null) runs.push(run = { first: id, last: id, count: 0 });
    run.last = id;
    run.count++;
    left--;
  }
  return runs;
}

/**
 * Returns whether the WAL has space for the plan's removals plus `otherBytes`. A plan with one
 * range of entries always fits the space that the engine has reserved.
 */
export function hasLogSpaceFor(
  c: CommandContext,
  { runs, references }: TrimPlan,
  otherBytes: number,
): boolean {
  const rows = runs.length + references.length;
  return rows <= 1 || c.hasLogSpace(otherBytes + ROW_LOG_BYTES * (rows + 1));
}

/**
 * Applies the plan and returns the number of removed entries. The caller must call
 * `c.stream.end()`.
 */
export function trim(c: CommandContext, { runs, references }: TrimPlan): number {
  let removed = 0;
  for (const { group, id } of references) acknowledge(c, group, id);
  for (const { first, last, count } of runs) {
    c.stream.noteRemoved(first.text, last.text);
    removed += c.stream.stream.remove(first, last, count);
  }
  return removed;
}

function countToTrim(stream: Stream, trimming: TrimOptions, entriesAdded: number): number {
  const { length } = stream, { maxLength, minId, isApproximate, limit, policy } = trimming;
  if (length === 0) return 0;
  let count = length - maxLength;
  if (maxLength < 0) {
    const last = minId.clone();
    count = last.decrement() ? stream.countRange(ZERO_ID, last) : 0;
  }
  if (!isApproximate || count <= 0) return count;
  const most = limit === 0 ? count : Math.min(count, limit);
  if (most >= length) return length;
  if (!stream.seek(ZERO_ID)) return 0;
  const node = Math.max(1, Math.min(NODE_ENTRIES, Math.floor(NODE_BYTES / stream.pieceBytes)));
  // Count node boundaries from the first entry ever added, because in Redis a node keeps its
  // boundaries when older entries are removed.
  const before = entriesAdded - length;
  const inWholeNodes = (entries: number) => Math.floor((before + entries) / node) * node - before;
  if (policy === "KEEPREF") return inWholeNodes(most);
  // With DELREF or ACKED, Redis removes single entries, but only from the radix tree nodes that
  // LIMIT covers completely.
  return limit === 0 || limit >= length ? count : Math.min(count, inWholeNodes(limit));
}
