// The inputs of ZUNION, ZINTER and ZDIFF: sorted sets, and sets, whose members have the score 1.
// All keys must be locked.
import {
  type MemberSet,
  NameReader,
  type SortedSet,
  TYPE_SET,
  TYPE_SORTED_SET,
} from "../../store/store.ts";
import type { CommandContext } from "../context/context.ts";
import { WRONG_TYPE } from "../../protocol/error_replies.ts";
import type { MemberRefs } from "../../keyspace/member_refs.ts";
import { LOG_BYTES_PER_MEMBER } from "../../keyspace/sorted_set_access.ts";
import { KEPT_CURSORS, SourceCursors } from "../../keyspace/source_cursors.ts";
import { REPEATED_MEMBERS_MAX } from "../../limits.ts";

/** Views of memory that holds members. At least 3 bytes after each member must be readable. */
interface Memory {
  readonly u8: Uint8Array;
  readonly view: DataView;
}

/** Called with the source positioned at a member. Returns false to stop. */
type Visit = (score: number) => boolean;

export interface ScoreSource {
  readonly count: number;
  /** The approximate size of its members in the WAL. */
  readonly logBytes: number;
  /** Visits each member. It may skip those that `required` lacks. */
  forEach(visit: Visit, required?: ScoreSource | null): void;
  /** Appends the current member to `members`. */
  addTo(members: MemberRefs, score: number): void;
  /** Returns the current member's score in `other`, or NaN if it is absent. */
  scoreIn(other: ScoreSource): number;
  /** Returns a member's score, or NaN if it is absent. */
  scoreOf(memory: Memory, start: number, end: number): number;
}

/** A filter of a set that is more than this many times as large costs too much to create. */
const FILTERED_SIZE_RATIO_MAX = 8;

class SortedSource implements ScoreSource {
  readonly #names = new NameReader();

  constructor(readonly set: SortedSet) {}

  get count(): number {
    return this.set.count;
  }

  get logBytes(): number {
    return this.set.bytesBound(LOG_BYTES_PER_MEMBER);
  }

  forEach(visit: Visit, required?: ScoreSource | null): void {
    const { set } = this;
    if (set.count === 0) return;
    const isFiltered = required instanceof SortedSource && required.set.isLarge &&
      required.count <= set.count * FILTERED_SIZE_RATIO_MAX;
    const filter = isFiltered ? required.set.createFilter() : null;
    set.seekRank(0);
    while (visit(set.score) && (filter === null ? set.next() : set.nextPassing(filter)));
  }

  addTo(members: MemberRefs, score: number): void {
    members.addFound(this.set, score);
  }

  scoreIn(other: ScoreSource): number {
    const { bank, location } = this.set, names = this.#names;
    return other.scoreOf(names.read(bank, location.word, location.bytes), names.start, names.end);
  }

  scoreOf({ view }: Memory, start: number, end: number): number {
    return this.set.find(view, start, end) ? this.set.score : NaN;
  }
}

/** The score of every member of a plain set. */
const SET_SCORE = 1;

class SetSource implements ScoreSource {
  constructor(readonly set: MemberSet) {}

  get count(): number {
    return this.set.count;
  }

  get logBytes(): number {
    return this.set.bytesBound(LOG_BYTES_PER_MEMBER);
  }

  forEach(visit: Visit): void {
    const { set } = this;
    for (set.rewind(); set.next() && visit(SET_SCORE););
  }

  addTo(members: MemberRefs, score: number): void {
    members.addMember(this.set, score);
  }

  scoreIn(other: ScoreSource): number {
    const { memory, start, end } = this.set;
    return other.scoreOf(memory, start, end);
  }

  scoreOf({ u8, view }: Memory, start: number, end: number): number {
    return this.set.has(u8, view, start, end) ? SET_SCORE : NaN;
  }
}

/**
 * Opens the keys at arguments `from` to `to` inclusive. A missing key becomes a null element.
 * Returns null after replying with an error, or if the handler must be retried under the lock.
 */
export function openSources(
  c: CommandContext,
  from: number,
  to: number,
): (ScoreSource | null)[] | null {
  const found: (ScoreSource | null)[] = [];
  if (!c.isLocked) {
    c.needsLock = true;
    return null;
  }
  const open = (): ScoreSource => {
    if (c.type === TYPE_SORTED_SET) {
      const set = c.sortedSet.source(found.length);
      set.open(c.shard, c.ref);
      return new SortedSource(set);
    }
    const set = c.store.createSet();
    set.open(c.shard, c.ref, c.nowMs);
    return new SetSource(set);
  };
  const cursors = to - from < KEPT_CURSORS ? null : new SourceCursors(c, open);
  let repeatedMembers = 0;
  for (let index = from; index <= to; index++) {
    if (c.find(index) === 0) found.push(null);
    else if (c.type === TYPE_SORTED_SET || c.type === TYPE_SET) {
      const source = cursors === null ? open() : cursors.open();
      if (source === undefined) return null;
      if (cursors?.isRepeated && (repeatedMembers += source.count) > REPEATED_MEMBERS_MAX) {
        c.reply.error(`ERR repeated source keys have more than ${REPEATED_MEMBERS_MAX} members`);
        return null;
      }
      found.push(source);
    } else return c.fail(WRONG_TYPE, null);
  }
  return found;
}
