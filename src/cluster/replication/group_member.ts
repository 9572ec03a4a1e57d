// One node of a group: what it reads of the log, hears of others and is answered goes in, orders come out.
//
// It does no input or output, and time is an argument, so a simulation runs thousands of histories through this code.
// Whatever is unclear (a start, an interruption, a strange answer, a lease that is over, a claim of its own) is settled
// one way: look whether the log still has the record that counted last, read on from there to its end, and judge.
// Longer than most files, because each event is judged by what the others have left.
import { CLAIM_MS, LEASE_MS, LOG_RETRY_MS, SILENT_MS } from "../../limits.ts";
import {
  type Batch,
  BATCH_RENEWED,
  BATCH_RESIGN,
  type BatchFacts,
  type Claim,
  type CountedRecord,
  decodeBatch,
  encodeClaim,
  encodeEmpty,
  type Epoch,
  hasEffects,
  isSameEpoch,
  isSameRecord,
} from "./batch.ts";
import { claimAtMs } from "./election.ts";
import { type LogLook, UNKNOWN } from "./replication_log.ts";
import { COUNTS, FOREIGN, History, SKIPPED } from "./log_history.ts";
import type { Membership, Role } from "./membership.ts";

/** What is asked of the log; each answer comes back by the member's method that is named. */
export interface LogOrders {
  /** The log's ends and the record at a sequence, or the first one (0): `checked()`. */
  check(sequence: number): void;
  /** All records from a sequence on, in the place of those that are being read: `read()`, and `interrupted()`. */
  follow(from: number): void;
  /** No more of them. */
  rest(): void;
  /** One at a time: `answered()`. */
  append(expected: number, bytes: Uint8Array): void;
}

/** What is asked of the node's memory. */
export interface StateOrders {
  /** The next effects of another node. */
  apply(sequence: number, batch: Batch): void;
  /** The node's own batch, which was sent last, counts: nobody can take back what it holds. */
  accept(sequence: number): void;
  /**
   * The node leads: it takes changes from now on. A batch that was sent before and not accepted is sent anew, by what
   * `next` says now, unless one is under way. If the log was renewed, all that memory held when it was saved is accepted.
   */
  lead(isRenewed: boolean): void;
  /** It takes none any more. Gives whether memory holds some that were not accepted. */
  yield(): boolean;
  /** Another leads, and memory holds nothing that it lacks: a batch that was sent and not accepted was empty. */
  follow(): void;
  /**
   * What memory holds is worthless: `loaded()`, once it is replaced. Where the log was renewed, its state begins with the
   * snapshot that is given; that of a member who has gone on from there does as well.
   */
  load(renewal: Renewal | null): void;
  /** Keeps all that memory holds where every node can load it: `saved()`. */
  save(): void;
}

/** Behind this record all state is that of the snapshot. */
export interface Renewal {
  readonly snapshot: string;
  readonly record: CountedRecord;
}

export interface MemberOptions {
  readonly node: string;
  readonly group: number;
  readonly members: Membership;
  readonly log: LogOrders;
  readonly state: StateOrders;
  /** 64 random bits. */
  readonly randomId: () => bigint;
}

/** A record of this node that is under way. */
interface OwnRecord {
  readonly bytes: Uint8Array;
  readonly number: number;
  readonly firstSentAtMs: number;
}

interface OwnClaim extends Claim {
  readonly epoch: Epoch;
  readonly bytes: Uint8Array;
  readonly firstSentAtMs: number;
}

/** More batches of a primary that this node does not know are no accident. */
const STRANGERS_MAX = 4;

/** What the node does with the log at the moment, beside appending. */
const RESTING = 0;
const CHECKING = 1;
const READING = 2;

export class GroupMember {
  readonly #options: MemberOptions;
  #history = new History();
  /** What memory shows where the log has ended before it; `#history` then follows the log from there. */
  #ahead: History | null = null;
  #isLoading = true;
  /** Until this record is applied, memory may show changes of different moments. */
  #coveredBy = 0;
  #leads = false;
  /** Its claim counts: it leads once it has seen that no other follows. */
  #isElected = false;
  #isRenewed = false;
  /** Memory shows changes that were not accepted, and it does not lead. */
  #holdsMore = false;
  /** The snapshot of what memory held before there was a log: all state begins with it if this node's claim is the first. */
  #beginning = "";
  #isLeaving = false;
  #hasResigned = false;
  /** What memory held when it was asked to be kept, until that is over; and the snapshot's name. */
  #saving: History | null = null;
  #savedAs = "";

  #activity = RESTING;
  #isAppending = false;
  #mustCheck = false;
  /** Where the condition of the append that is under way was taken. */
  #expected = 0;
  /** The last sequence that was read or written, and the log's end as of the last check. */
  #readTo = 0;
  #logEnd = 0;
  #own: OwnRecord | null = null;
  /** The latest: it may still be appended when nobody waits for it. */
  #claim: OwnClaim | null = null;
  #epochsSeen = 0;
  #oldestMs = 0;
  #clockMs = 0;
  /** The last sequence that was ever received, and how many up to there count for nobody. */
  #seenTo = 0;
  #skipped = 0;
  /** Batches in a row, and the last one's sequence, whose primary this node does not know to lead. */
  #strangers = 0;
  #strangerAt = 0;

  // Times of the node's monotonic clock.
  #leaseFromMs = -Infinity;
  #retryAtMs = -Infinity;
  #recordAtMs = -Infinity;
  #countedAtMs = -Infinity;
  #checkedAtMs = -Infinity;
  /** Infinity: it has not reached the log's end since a start or an interruption. */
  #endReachedAtMs = Infinity;

  constructor(options: MemberOptions) {
    this.#options = options;
  }

  // ---- what others look at --------------------------------------------------------------------------

  get role(): Role {
    if (this.#leads) return "primary";
    return this.#isLoading || this.last.sequence < this.#coveredBy ? "loading" : "replica";
  }

  /** The record up to which memory holds everything that counts. */
  get last(): CountedRecord {
    return (this.#ahead ?? this.#history).last;
  }

  /** That one and some before it: a snapshot has them, so that whoever loads it can tell histories apart. */
  get records(): readonly CountedRecord[] {
    return (this.#ahead ?? this.#history).records;
  }

  /** Records that count for nobody. */
  get skipped(): number {
    return this.#skipped;
  }

  /** Until when the primary may answer from memory; -Infinity on all others. */
  get leaseEndsAtMs(): number {
    return this.#leads && !this.#isLeaving ? this.#leaseFromMs + LEASE_MS : -Infinity;
  }

  /** Whether it has read the log up to its end since a start or an interruption. */
  get isLevel(): boolean {
    return this.#endReachedAtMs !== Infinity;
  }

  /** The latest time by which a primary of the group may have judged what has expired. */
  get clockMs(): number {
    return this.#clockMs;
  }

  /** Whether the next batch can be sent. */
  get isFree(): boolean {
    return this.#leads && this.#own === null && this.#activity === RESTING && !this.#isLeaving;
  }

  /** What the next batch has to say of itself. */
  get next(): Pick<BatchFacts, "group" | "epoch" | "number"> {
    const { epoch, number } = this.#history.last;
    return { group: this.#options.group, epoch, number: number + 1 };
  }

  // ---- what the node asks for -----------------------------------------------------------------------

  /** Begins with what a directory held, or with nothing. */
  start(records: readonly CountedRecord[] | null, nowMs: number): void {
    if (records === null) this.#load();
    else this.loaded(records, 0, nowMs);
  }

  /** Sends the batch that `next` describes; only while `isFree`. */
  send(bytes: Uint8Array, nowMs: number): void {
    if (!this.isFree) throw new Error("a batch was sent while another is under way");
    this.#sendOwn(bytes, nowMs);
  }

  /** The node is about to end, and all its batches are accepted: another may lead at once, from its clock's time on. */
  resign(nowMs: number, clockMs: number): void {
    if (!this.isFree) throw new Error("a primary resigned with a batch under way");
    this.#isLeaving = true;
    const times = { oldestMs: this.#oldestMs, clockMs };
    this.#sendOwn(encodeEmpty({ ...this.next, ...times, kind: BATCH_RESIGN }), nowMs);
  }

  /**
   * Memory is that of a snapshot. `records` are what its maker remembered, and replay begins behind the last of them; null:
   * it is the snapshot of the renewal. Memory is whole once the record `coveredBy` is applied. Where there is no record yet,
   * memory may hold what `beginning` names, for the group to begin with.
   */
  loaded(
    records: readonly CountedRecord[] | null,
    coveredBy: number,
    nowMs: number,
    beginning = "",
  ): void {
    this.#beginning = beginning;
    this.#isLoading = false;
    if (records !== null) this.#history = new History(records);
    this.#coveredBy = coveredBy;
    this.#holdsMore = beginning !== "";
    this.#countedAtMs = nowMs;
    this.#endReachedAtMs = Infinity;
    this.#check();
  }

  /** Memory of a node that does not lead was changed by another than the log: it is worth nothing. */
  spoiled(): void {
    if (!this.#leads && !this.#isLoading) this.#load();
  }

  /** Everything that memory holds is kept by that name; null: it could not be. */
  saved(snapshot: string | null, nowMs: number): void {
    const saved = this.#saving;
    this.#saving = null;
    if (this.#ahead === null || this.#ahead !== saved) return;
    if (snapshot === null) this.#retryAtMs = nowMs + CLAIM_MS;
    else this.#savedAs = snapshot;
  }

  /** Call it some times a second. */
  tick(nowMs: number): void {
    if (this.#isLoading || this.#isAppending || this.#activity === CHECKING) return;
    if (nowMs < this.#retryAtMs) return;
    if (this.#mustCheck) return this.#check();
    if (this.#activity === READING) {
      const silentSinceMs = Math.max(this.#countedAtMs, this.#checkedAtMs);
      if (!this.#leads && this.#isDue(nowMs)) return this.#campaign(nowMs);
      if (nowMs - silentSinceMs >= SILENT_MS) this.#check();
    } else if (this.#own !== null) this.#post();
  }

  // ---- answers of the log ---------------------------------------------------------------------------

  /** Null: the log did not answer. */
  checked(look: LogLook | null, nowMs: number): void {
    if (this.#activity !== CHECKING) return;
    this.#activity = RESTING;
    if (look === null) {
      this.#mustCheck = true;
      this.#retryAtMs = nowMs + LOG_RETRY_MS;
      return;
    }
    const { first, last } = look, place = this.#history.last;
    if (!isThere(place, look)) {
      // The log begins later: what lies between is in snapshots only.
      const isTrimmed = place.sequence < first && first <= last;
      if (isTrimmed || place.sequence === 0) return this.#load();
      return this.#retreat(Math.min(last, place.sequence - 1), first);
    }
    this.#checkedAtMs = nowMs;
    // Where a log was emptied, its sequences go on.
    this.#readTo = Math.max(place.sequence, first - 1);
    this.#logEnd = last;
    this.#seenTo = Math.min(this.#seenTo, last);
    this.#activity = READING;
    this.#options.log.follow(this.#readTo + 1);
    if (this.#readTo >= last) this.#reachEnd(nowMs);
  }

  read(sequence: number, bytes: Uint8Array, nowMs: number): void {
    if (this.#activity !== READING || this.#mustCheck || sequence <= this.#readTo) return;
    const batch = decodeBatch(bytes), isOurs = batch?.group === this.#options.group;
    // What a check has seen behind the record that counted last belongs to the same log. Anything else may be another
    // history that has come to the same length: a claim counts only where that is out of the question.
    const isVouched = sequence <= this.#logEnd, isGap = sequence !== this.#readTo + 1;
    if (!isVouched && (isGap || isOurs && batch.claim !== null)) return this.#check();
    const verdict = isOurs ? this.#history.judge(sequence, batch) : SKIPPED;
    if (!isVouched && verdict === FOREIGN) return this.#meetStranger(sequence);
    // Nobody leads a higher epoch unless its claim counts: then this node's own history does not.
    const isOvertaken = verdict === FOREIGN &&
      batch!.epoch.number > this.#history.last.epoch.number;
    if (isOvertaken && (this.#leads || this.#isElected)) return this.#load();
    this.#readTo = sequence;
    if (isOurs) this.#epochsSeen = Math.max(this.#epochsSeen, batch.epoch.number);
    if (sequence > this.#seenTo) {
      this.#seenTo = sequence;
      this.#recordAtMs = nowMs;
      if (verdict !== COUNTS) this.#skipped++;
    }
    if (verdict === COUNTS) this.#take(sequence, batch!, nowMs);
    if (this.#activity === READING && this.#readTo >= this.#logEnd) this.#reachEnd(nowMs);
  }

  interrupted(nowMs: number): void {
    if (this.#activity !== READING) return;
    this.#activity = RESTING;
    this.#mustCheck = true;
    this.#retryAtMs = nowMs + LOG_RETRY_MS;
    this.#endReachedAtMs = Infinity;
  }

  /** The sequence at which the log says that it has the record, or why it has none. */
  answered(sequence: number, nowMs: number): void {
    this.#isAppending = false;
    const own = this.#own;
    if (own === null || this.#isLoading) return;
    const isTrusted = this.#leads && this.#activity === RESTING &&
      nowMs - this.#leaseFromMs < LEASE_MS;
    if (sequence === UNKNOWN) {
      // The same bytes follow under the same condition. Without a lease others may have led: that is looked at first.
      this.#retryAtMs = nowMs + LOG_RETRY_MS;
      this.#mustCheck ||= !isTrusted;
    } else if (isTrusted && sequence === this.#expected + 1) {
      this.#readTo = this.#logEnd = sequence;
      this.#history.count({ sequence, epoch: this.#history.last.epoch, number: own.number });
      this.#accept(sequence);
    } else if (this.#activity !== CHECKING) this.#check();
  }

  // ---- the log --------------------------------------------------------------------------------------

  /** Looks whether the log still has the record that counted last, and reads on from there. */
  #check(): void {
    if (this.#isAppending) {
      this.#mustCheck = true;
      return;
    }
    this.#mustCheck = false;
    this.#activity = CHECKING;
    this.#options.log.rest();
    this.#options.log.check(this.#history.last.sequence);
  }

  /**
   * A batch has just come whose epoch, or whose predecessor, this node has not counted. Where a check finds nothing wrong
   * it may be a record that no reader counts. But somebody leads whose batches go on coming: then all others count them.
   */
  #meetStranger(sequence: number): void {
    if (sequence > this.#strangerAt) this.#strangers++;
    this.#strangerAt = sequence;
    if (this.#strangers > STRANGERS_MAX) this.#load();
    else this.#check();
  }

  /**
   * The log no longer has the record that counted last: follows it from what both have up to `end`. It begins well before,
   * since a record that was repeated late may have come to its old place.
   */
  #retreat(end: number, first: number): void {
    if (this.#ahead === null) {
      this.#ahead = this.#history;
      this.#savedAs = "";
      this.#isElected = false;
      this.#stopLeading();
    }
    this.#history = this.#ahead.upTo(end, first);
    this.#check();
  }

  /** The log has all that memory holds. */
  #return(): void {
    this.#history = this.#ahead!;
    this.#ahead = null;
    this.#isElected = this.#isMine(this.#history.last.epoch);
  }

  #reachEnd(nowMs: number): void {
    if (this.#endReachedAtMs === Infinity) this.#endReachedAtMs = nowMs;
    if (!this.#leads && !this.#isElected) {
      // A claim that is not in the log; it may still come.
      this.#own = null;
      return;
    }
    this.#activity = RESTING;
    this.#options.log.rest();
    if (this.#own !== null) this.#post();
    if (this.#leads) return;
    this.#isElected = false;
    this.#holdsMore = false;
    this.#leads = true;
    const isRenewed = this.#isRenewed;
    this.#isRenewed = false;
    this.#options.state.lead(isRenewed);
  }

  #sendOwn(bytes: Uint8Array, nowMs: number): void {
    this.#own = { bytes, number: this.next.number, firstSentAtMs: nowMs };
    if (nowMs - this.#leaseFromMs < LEASE_MS) this.#post();
    else this.#check();
  }

  #post(): void {
    this.#isAppending = true;
    this.#expected = this.#readTo;
    this.#options.log.append(this.#expected, this.#own!.bytes);
  }

  // ---- what counts ----------------------------------------------------------------------------------

  #take(sequence: number, batch: Batch, nowMs: number): void {
    const { claim, kind } = batch, isMine = this.#isMine(batch.epoch);
    this.#countedAtMs = nowMs;
    this.#strangers = 0;
    this.#oldestMs = Math.max(this.#oldestMs, batch.oldestMs);
    // Who resigns answers nobody any more, and so says less than the batch before.
    this.#clockMs = kind === BATCH_RESIGN ? batch.clockMs : Math.max(this.#clockMs, batch.clockMs);
    if (this.#ahead !== null) {
      // The log has lost nothing, and a server that was behind had answered; or what it lost was repeated late.
      if (isSameRecord(this.#history.last, this.#ahead.last)) return this.#return();
      if (this.#ahead.knows(this.#history.last)) return;
      // Others have gone on without the rest of it, or this node itself has, by a claim that it sent before.
      if (!isMine || kind !== BATCH_RENEWED) return this.#load(claim?.snapshot);
    }
    if (claim !== null) return this.#takeClaim(claim, isMine);
    if (kind === BATCH_RESIGN) this.#hasResigned = true;
    if (isMine) this.#accept(sequence);
    else if (hasEffects(batch)) this.#options.state.apply(sequence, batch);
  }

  #takeClaim({ snapshot }: Claim, isMine: boolean): void {
    this.#hasResigned = false;
    this.#beginning = "";
    this.#own = null;
    if (isMine) {
      this.#ahead = null;
      this.#isElected = true;
      this.#isRenewed = snapshot !== "";
      this.#leaseFromMs = this.#claim!.firstSentAtMs;
      return;
    }
    this.#isElected = false;
    this.#stopLeading();
    if (this.#holdsMore || snapshot !== "") this.#load(snapshot);
    else this.#options.state.follow();
  }

  #accept(sequence: number): void {
    if (this.#own !== null) this.#leaseFromMs = this.#own.firstSentAtMs;
    this.#own = null;
    this.#options.state.accept(sequence);
    if (!this.#isLeaving) return;
    this.#stopLeading();
    if (this.#activity !== READING) this.#check();
  }

  // ---- roles ----------------------------------------------------------------------------------------

  #isMine(epoch: Epoch): boolean {
    return this.#claim !== null && isSameEpoch(this.#claim.epoch, epoch);
  }

  /** Whether it is this node's turn to claim. */
  #isDue(nowMs: number): boolean {
    if (this.role !== "replica" || this.#isLeaving || this.#isElected) return false;
    if (this.#saving !== null) return false;
    const { node, members } = this.#options;
    const view = {
      node,
      last: this.last,
      logEnd: Math.max(this.#logEnd, this.#readTo),
      recordAtMs: this.#recordAtMs,
      endReachedAtMs: this.#endReachedAtMs,
      // Before the first record nobody leads: who brings entries goes first.
      hasResigned: this.#hasResigned || this.#beginning !== "",
    };
    return nowMs >= claimAtMs(view, members, nowMs);
  }

  #campaign(nowMs: number): void {
    if (this.#ahead === null) return this.#sendClaim(this.#beginning, nowMs);
    if (this.#savedAs !== "") return this.#sendClaim(this.#savedAs, nowMs);
    this.#saving = this.#ahead;
    this.#options.state.save();
  }

  #sendClaim(snapshot: string, nowMs: number): void {
    const { node, group, randomId } = this.#options, after = this.#history.last;
    let claim = this.#claim;
    // The same bytes as long as they can count, whenever they arrive.
    if (claim === null || claim.snapshot !== snapshot || !isSameRecord(claim.after, after)) {
      const number = Math.max(this.#epochsSeen, this.last.epoch.number) + 1;
      const epoch = { number, id: randomId() };
      const times = { oldestMs: this.#oldestMs, clockMs: this.#clockMs };
      const bytes = encodeClaim({ group, epoch, ...times }, { after, node, snapshot });
      claim = { after, node, snapshot, epoch, bytes, firstSentAtMs: nowMs };
      this.#claim = claim;
    }
    this.#own = { bytes: claim.bytes, number: 0, firstSentAtMs: claim.firstSentAtMs };
    this.#post();
  }

  #stopLeading(): void {
    if (!this.#leads) return;
    this.#leads = false;
    this.#holdsMore = this.#options.state.yield();
  }

  #load(snapshot = ""): void {
    this.#stopLeading();
    this.#isLoading = true;
    this.#isElected = false;
    this.#ahead = null;
    this.#own = null;
    // What it wrote in its epochs is no longer in memory: it reads that as others do.
    this.#claim = null;
    this.#isRenewed = false;
    this.#strangers = 0;
    this.#activity = RESTING;
    this.#mustCheck = false;
    this.#options.log.rest();
    this.#options.state.load(snapshot === "" ? null : { snapshot, record: this.#history.last });
  }
}

/** For the log's first record: whether all state can be had from the log alone, and what that record names. */
export function beginsHistory({ first, record }: LogLook): boolean {
  if (first <= 1) return true;
  const claim = record === null ? null : decodeBatch(record)?.claim;
  return claim?.after.sequence === 0;
}

/** Whether the log has the record that counted last to this node. */
function isThere(place: CountedRecord, look: LogLook): boolean {
  // An empty log takes a new beginning.
  if (place.sequence === 0) return beginsHistory(look) || look.last < look.first;
  const { record } = look;
  const batch = record === null ? null : decodeBatch(record);
  return batch !== null && batch.number === place.number && isSameEpoch(batch.epoch, place.epoch);
}
