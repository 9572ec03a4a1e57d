// The part of the planner that decides which files are in memory.
//
// A served file is read in if it fits into nine tenths of `maxmemory`, beside the smaller ones and what
// eviction cannot free. It then stays until a write or a smaller file needs the last tenth too. The gap
// between these two levels, and a rest after it has given way, keep it from coming and going. A file that
// replaces a resident one takes over its memory, and comes in beside it only if nothing is evicted for that.
// A replica evicts nothing, so it takes a file only into the memory that its keys leave.
import { TABLES_MEMORY_SHARE } from "../../limits.ts";
import { totalBytesOf } from "../../table_format/manifest.ts";
import type { FileRecord } from "./file_record.ts";
import type { Action, Facts } from "./plan_facts.ts";

/** Larger files make room for a smaller one above this share of `maxmemory`. */
const CROWDED_SHARE = 31 / 32;
/**
 * The shares of `maxmemory` up to which a replica reads a file in, and keeps it. They exceed one, because
 * its primary fills the memory beside that file.
 */
const REPLICA_FITTING_SHARE = 33 / 32;
const REPLICA_KEPT_SHARE = 17 / 16;

export const MEMORY_NEEDED = "its memory was needed";

/** The files that will be in memory after the actions so far. */
class Layout {
  readonly actions: Action[] = [];
  /** The files that come or go. */
  readonly #moved = new Set<FileRecord>();
  bytes: number;

  constructor(readonly held: readonly FileRecord[]) {
    this.bytes = totalBytesOf(held);
  }

  has(file: FileRecord): boolean {
    return this.#moved.has(file) === (file.memory === "none");
  }

  add(file: FileRecord, mayEvict: boolean): void {
    this.#moved.add(file);
    this.bytes += file.bytes;
    this.actions.push({ kind: "read in", file, mayEvict });
  }

  remove(file: FileRecord, reason: string): void {
    this.#moved.add(file);
    this.bytes -= file.bytes;
    this.actions.push({ kind: "give way", file, reason });
  }

  /** Removes files above `keptBytesMax` until the rest take `bytesMax`. Returns whether they do. */
  shrink(bytesMax: number, reason: string, keptBytesMax: number = 0): boolean {
    if (this.bytes <= bytesMax) return true;
    for (const file of this.held.filter((it) => this.has(it)).sort((a, b) => b.bytes - a.bytes)) {
      if (this.bytes <= bytesMax || file.bytes <= keptBytesMax) break;
      this.remove(file, reason);
    }
    return this.bytes <= bytesMax;
  }
}

export function planResidence(facts: Facts): Action[] {
  const { files, nowMs, measures, scan: { isPrimary }, memory } = facts;
  const { limitBytes, otherBytes } = memory;
  const held = files.filter((file) => file.memory !== "none");
  const layout = new Layout(held);
  for (const file of held) {
    if (!isWanted(file)) layout.remove(file, "its file is no longer served");
    else if (memory.isFreed(file.fileName)) layout.remove(file, MEMORY_NEEDED);
    else if (file.memory === "ahead" && file.isServed && file.at("read in").isDue(nowMs)) {
      layout.actions.push({ kind: "read in", file, mayEvict: false });
    }
  }
  const roomBytes = TABLES_MEMORY_SHARE * limitBytes;
  const candidates = files.filter((file) =>
    file.memory === "none" && isWanted(file) && file.isFinished &&
    file.at("read in").isDue(nowMs) &&
    file.bytes <= Math.max(roomBytes, file.inheritedBytes)
  );
  const wantedBytes = otherBytes + layout.bytes + totalBytesOf(candidates);
  const isShort = wantedBytes > (isPrimary ? roomBytes : REPLICA_FITTING_SHARE * limitBytes);
  const concerned = facts.isLimitLowered || !isPrimary ? candidates.concat(held) : candidates;
  if (isShort && measures === null) {
    return layout.actions.concat(concerned.map((file): Action => ({ kind: "measure", file })));
  }
  const keptBytes = isShort ? measures!.unevictableBytes : otherBytes;
  if (!isPrimary) {
    layout.shrink(
      REPLICA_KEPT_SHARE * limitBytes - keptBytes,
      "this replica's keys need its memory",
    );
  } else if (facts.isLimitLowered) layout.shrink(roomBytes - keptBytes, "maxmemory was lowered");
  if (candidates.length > 0) addCandidates(layout, new Set(candidates), keptBytes, facts);
  return layout.actions;
}

function isWanted(file: FileRecord): boolean {
  return file.isServed || file.offer?.willBeServed === true;
}

/** Adds those that fit beside `keptBytes`: the served ones first, and among them the smallest. */
function addCandidates(
  layout: Layout,
  candidates: ReadonlySet<FileRecord>,
  keptBytes: number,
  { files, scan: { isPrimary }, memory: { limitBytes, otherBytes, residentBytesMax } }: Facts,
): void {
  const fittingBytes = (isPrimary ? TABLES_MEMORY_SHARE : REPLICA_FITTING_SHARE) * limitBytes;
  const crowdedBytes = (isPrimary ? CROWDED_SHARE : REPLICA_FITTING_SHARE) * limitBytes;
  const served = files.filter((file) => file.isServed).sort((a, b) => a.bytes - b.bytes);
  const offered = files.filter((file) => isWanted(file) && !file.isServed);
  // Two files of one table are in memory together only if that evicts nothing.
  const add = (file: FileRecord): void => {
    const others = file.isServed ? offered : offered.concat(served);
    const isSecond = others.some((other) => other.name === file.name && layout.has(other));
    if (!isSecond || otherBytes + layout.bytes + file.bytes <= limitBytes) {
      layout.add(file, !isSecond);
    }
  };
  let smallerBytes = 0;
  for (const file of served) {
    const { bytes } = file;
    if (candidates.has(file)) {
      const isHeir = bytes <= file.inheritedBytes;
      const fits = keptBytes + smallerBytes + bytes <= fittingBytes &&
        layout.bytes + bytes <= residentBytesMax;
      const bytesMax = crowdedBytes - keptBytes - bytes;
      if (isHeir || fits && layout.shrink(bytesMax, "a smaller table needs its memory", bytes)) {
        add(file);
      }
    }
    if (layout.has(file)) smallerBytes += bytes;
  }
  for (const file of offered.filter((it) => candidates.has(it))) {
    const bytes = layout.bytes + file.bytes;
    if (keptBytes + bytes <= fittingBytes && bytes <= residentBytesMax) add(file);
  }
}
