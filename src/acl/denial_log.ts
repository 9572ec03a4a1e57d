// ACL LOG: one worker's recent denials, and the merging of all workers' logs.
import type { Session } from "../session.ts";

export type DenialReason = "auth" | "command" | "key" | "channel";
export type DenialContext = "toplevel" | "multi" | "lua";

export interface DenialEntry {
  readonly reason: DenialReason;
  readonly context: DenialContext;
  /** The command's name, the key, or the channel. */
  readonly object: Uint8Array | string;
  readonly userName: string;
  /** The wall-clock time of the latest occurrence. */
  readonly atMs: number;
  /** The `entry-id` that ACL LOG reports. */
  readonly id: number;
  /** The time of the first occurrence. */
  readonly createdAtMs: number;
  readonly client: string;
  readonly count: number;
}

/** Identical denials within this time are counted in one entry. */
const MERGE_WINDOW_MS = 60_000;
const OBJECT_BYTES_MAX = 1024;

export class DenialLog {
  /** The entries, newest first. */
  #entries: DenialEntry[] = [];

  /**
   * `entriesMax` returns the current size limit of the log. `describe` returns a client's CLIENT
   * LIST line. `takeId` returns an ID that is unique across workers. `count` is called for each
   * denial.
   */
  constructor(
    readonly entriesMax: () => number,
    readonly describe: (session: Session) => string,
    readonly takeId: () => number,
    readonly count: (reason: DenialReason) => void,
  ) {}

  note(
    session: Session,
    reason: DenialReason,
    context: DenialContext,
    named: Uint8Array | string,
    userName = session.user,
  ): void {
    const object = typeof named === "string" ? named : named.slice(0, OBJECT_BYTES_MAX);
    const atMs = Date.now(),
      entry = { reason, context, object, userName, atMs, createdAtMs: atMs, count: 1 };
    const earlier = this.#entries.find((each) =>
      atMs - each.atMs <= MERGE_WINDOW_MS && subjectOf(each) === subjectOf(entry)
    );
    this.count(reason);
    this.#entries = mergeEntries(
      [
        { ...entry, id: earlier?.id ?? this.takeId(), client: this.describe(session) },
        ...this.#entries,
      ],
      this.entriesMax(),
    );
  }

  take(resets: boolean): readonly DenialEntry[] {
    const entries = this.#entries;
    if (resets) this.#entries = [];
    return entries;
  }
}

function subjectOf(entry: Pick<DenialEntry, "reason" | "context" | "userName" | "object">): string {
  return JSON.stringify([entry.reason, entry.context, entry.userName, String(entry.object)]);
}

/** Sorts entries newest first, and merges identical ones. */
export function mergeEntries(entries: readonly DenialEntry[], entriesMax: number): DenialEntry[] {
  const all: DenialEntry[] = [], indexOf = new Map<string, number>();
  for (const entry of entries.toSorted((a, b) => b.atMs - a.atMs)) {
    const { atMs, count, id, createdAtMs } = entry, key = subjectOf(entry);
    const index = indexOf.get(key), newer = index === undefined ? undefined : all[index];
    if (newer !== undefined && newer.atMs - atMs <= MERGE_WINDOW_MS) {
      all[index!] = {
        ...newer,
        count: newer.count + count,
        id: Math.min(id, newer.id),
        createdAtMs: Math.min(createdAtMs, newer.createdAtMs),
      };
    } else indexOf.set(key, all.push(entry) - 1);
  }
  return all.slice(0, entriesMax);
}
