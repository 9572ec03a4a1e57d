// The replication state machine of one node: log events in, actions out.
//
// It does no I/O and takes time as an argument, so simulations can run it. Every doubt (startup, an
// interruption, an unexpected reply, an expired mandate, its own claim) is resolved in one way:
// check that the log still has the last committed record, then read from there to the end.
import { CLAIM_MS, MANDATE_MS, RELOAD_MS } from "../../limits.ts";
import {
  type Batch,
  BATCH_RENEWED,
  BATCH_RESIGN,
  type BatchHeader,
  changesData,
  type Claim,
  type CommittedRecord,
  decodeBatch,
  encodeClaim,
  encodeEmpty,
  type Epoch,
  hasEffects,
  isSameEpoch,
  isSameRecord,
  recordOf,
} from "./batch.ts";
import { claimAtMs } from "./election.ts";
import { FULL, type LogInfo, UNKNOWN } from "./replication_log.ts";
import { COMMITTED, containsRecord, FOREIGN, LogHistory, SKIPPED } from "./log_history.ts";
import type { LogActions, StateActions } from "./member_actions.ts";
import type { Membership, Role } from "./membership.ts";
import {
  LostRecords,
  type Obstacle,
  obstacleToRenewal,
  obstacleToStart,
} from "./recovery_rules.ts";

/**
 * After this long without a valid record, a node checks that the log still has the records that the
 * node has applied.
 */
const SILENT_MS = 2000;
/** The interval between attempts to reach the replication log. */
const LOG_RETRY_MS = 50;
/** The same while the log is full, which takes longer to change. */
const FULL_RETRY_MS = 200;

export interface MemberOptions {
  readonly node: string;
  readonly group: number;
  readonly members: Membership;
  readonly log: LogActions;
  readonly state: StateActions;
  /** Returns whether the node may try to become primary. */
  readonly mayClaim: () => boolean;
  /** See `ElectionView`. */
  readonly lackedFileCount: () => number;
  /** Returns 64 random bits. */
  readonly randomId: () => bigint;
}

/** A record of this node that is not committed yet. */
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

/** More consecutive batches from an unknown primary than this mean that this node has diverged. */
const FOREIGN_BATCHES_MAX = 4;

/** What the node is doing with the log, apart from appending. */
const IDLE = 0;
const CHECKING = 1;
const READING = 2;

/** A primary's invitation to claim right after one record. */
export interface Offer {
  readonly after: CommittedRecord;
  /** The latest time that the primary has used for expiry. */
  readonly clockMs: number;
}

export class GroupMember {
  /** An operator wants this replica to be primary, so it gives no other node precedence. */
  isPreferred = false;
  readonly #options: MemberOptions;
  #history = new LogHistory();
  /**
   * The records that the store holds and the log has lost, or null. While it is set, `#history`
   * describes the log instead of the store.
   */
  #ahead: LostRecords | null = null;
  #isLoading = true;
  /** The store is a fuzzy snapshot until this sequence is applied. */
  #coveredBy = 0;
  #isPrimary = false;
  /** This node's claim is committed. It becomes primary on reaching the end of the log. */
  #isElected = false;
  #isRenewed = false;
  /** The node is not primary, but the store holds uncommitted changes. */
  #hasUncommitted = false;
  /** A snapshot of a standalone server's data, which seeds the group if this node claims first. */
  #seedSnapshot = "";
  #isLeaving = false;
  #hasResigned = false;
  /** The primary has given up its mandate and appends nothing, so that a replica can claim. */
  #isYielding = false;
  #offer: Offer | null = null;
  /** The value of `#ahead` while its snapshot is being saved to rebuild the log, or null. */
  #saving: LostRecords | null = null;
  /** An operator has chosen this node's data, whatever the log and the other nodes hold. */
  #isForced = false;
  /** The node has reached the end of an intact log since it loaded. */
  #hasFollowed = false;
  /** The ID of the primary that wrote `last`, or "" if unknown. */
  #primary = "";
  /** The sequence of a missing record: as seen once, and as confirmed by a second read. */
  #suspectedGap = 0;
  #gap = 0;
  /** The sequence of the first undecodable record since the last commit, or 0. */
  #unreadable = 0;
  /** The log's last records are missing from this sequence on. */
  #missingFrom = Infinity;

  #activity = IDLE;
  #isAppending = false;
  #mustCheck = false;
  /** The expected sequence of the append in flight. */
  #expected = 0;
  /** The last sequence read or written, and the log's end at the last check. */
  #readTo = 0;
  #logEnd = 0;
  #own: OwnRecord | null = null;
  /** The latest claim. It may still be appended after its request has timed out. */
  #claim: OwnClaim | null = null;
  #highestEpochSeen = 0;
  #oldestMs = 0;
  #clockMs = 0;
  /** The highest sequence ever received, and the number of skipped records up to it. */
  #seenTo = 0;
  #skipped = 0;
  /** Consecutive batches of an unknown primary, and the sequence of the last. */
  #foreignBatches = 0;
  #foreignSequence = 0;

  // Times on the node's monotonic clock.
  #mandateFromMs = -Infinity;
  #retryAtMs = -Infinity;
  #recordAtMs = -Infinity;
  #commitReadAtMs = -Infinity;
  #checkedAtMs = -Infinity;
  #answeredAtMs = -Infinity;
  /** When `last` was committed, and when the log last answered FULL. */
  #committedAtMs = -Infinity;
  #fullAtMs = -Infinity;
  /** Infinity until the node catches up after a start or an interruption. */
  #endReachedAtMs = Infinity;

  constructor(options: MemberOptions) {
    this.#options = options;
  }

  // ---- state ------------------------------------------------------------------------------------

  get role(): Role {
    if (this.#isPrimary) return "primary";
    const isIncomplete = this.#gap !== 0 || this.last.sequence < this.#coveredBy;
    return this.#isLoading || isIncomplete ? "loading" : "replica";
  }

  /** Whether the store holds records that the log has lost. */
  get isAhead(): boolean {
    return this.#ahead !== null;
  }

  /** Whether the log has just rejected this node's record for lack of space. */
  isLogFull(nowMs: number): boolean {
    return nowMs - this.#fullAtMs < MANDATE_MS;
  }

  /** Returns the obstacle that would keep this node from replacing a failed primary, or null. */
  obstacle(nowMs: number): Obstacle | null {
    const { node, members } = this.#options;
    if (this.#isPrimary || this.#isLoading || this.#isForced) return null;
    if (this.#gap !== 0) return { kind: "gap", sequence: this.#gap };
    if (this.#ahead === null) {
      return this.last.sequence === 0 && this.isCaughtUp ? obstacleToStart(members, nowMs) : null;
    }
    const view = {
      node,
      primary: this.#primary,
      committedAtMs: this.#committedAtMs,
      hasFollowed: this.#hasFollowed,
    };
    return obstacleToRenewal(this.#ahead, view, members, nowMs);
  }

  /** The last committed record that the store reflects. */
  get last(): CommittedRecord {
    return (this.#ahead?.history ?? this.#history).last;
  }

  /** A sample of records up to `last`. Snapshots store it to distinguish histories. */
  get records(): readonly CommittedRecord[] {
    return (this.#ahead?.history ?? this.#history).records;
  }

  /** The number of duplicate or late records. */
  get skipped(): number {
    return this.#skipped;
  }

  /** Until when the primary may serve reads without asking the log; -Infinity on replicas. */
  get mandateEndsAtMs(): number {
    return this.#isPrimary && !this.#isLeaving ? this.#mandateFromMs + MANDATE_MS : -Infinity;
  }

  /** Whether the node has reached the end of the log since the last start or interruption. */
  get isCaughtUp(): boolean {
    return this.#endReachedAtMs !== Infinity;
  }

  /** Whether the log had records at the last check that this node has not read yet. */
  get hasBacklog(): boolean {
    return this.#readTo < this.#logEnd;
  }

  /** The latest time that any primary of the group may have used for expiry. */
  get clockMs(): number {
    return this.#clockMs;
  }

  /** When the log last answered a request or delivered a record. */
  get contactAtMs(): number {
    return Math.max(this.#answeredAtMs, this.#commitReadAtMs, this.#committedAtMs, this.#fullAtMs);
  }

  /** Whether this node's claim has committed, and it is about to be primary. */
  get isElected(): boolean {
    return this.#isElected;
  }

  get isYielding(): boolean {
    return this.#isYielding;
  }

  get canSend(): boolean {
    return this.#isPrimary && this.#own === null && this.#activity === IDLE && !this.#isLeaving &&
      !this.#isYielding;
  }

  /** Header fields for the next batch. */
  get next(): Pick<BatchHeader, "group" | "epoch" | "number"> {
    const { epoch, number } = this.#history.last;
    return { group: this.#options.group, epoch, number: number + 1 };
  }

  // ---- calls from the node ----------------------------------------------------------------------

  /** Starts from the given history, or by loading the store. */
  start(records: readonly CommittedRecord[] | null, nowMs: number): void {
    if (records === null) this.#load();
    else this.loaded(records, 0, nowMs);
  }

  /** Sends the batch that `next` describes. Requires `canSend`. */
  send(bytes: Uint8Array, nowMs: number): void {
    if (!this.canSend) throw new Error("a batch was sent while another is in flight");
    this.#sendOwn(bytes, nowMs);
  }

  /** Hands over at shutdown, so that another node may claim immediately. Requires `canSend`. */
  resign(nowMs: number, clockMs: number): void {
    if (!this.canSend) throw new Error("a primary resigned with a batch in flight");
    this.#isLeaving = true;
    const times = { oldestMs: this.#oldestMs, clockMs };
    this.#sendOwn(encodeEmpty({ ...this.next, ...times, kind: BATCH_RESIGN }), nowMs);
  }

  /**
   * Gives up the mandate and stops appending, so that the primary can invite a replica to claim
   * directly after `last`. Requires `canSend`.
   */
  yieldMandate(): void {
    if (!this.canSend) throw new Error("a primary yielded with a batch in flight");
    this.#isYielding = true;
    this.#mandateFromMs = -Infinity;
  }

  /**
   * Resumes appending after `yieldMandate()`. Either the next record or the replica's claim
   * commits, but never both.
   */
  withdrawOffer(): void {
    this.#isYielding = false;
  }

  /** Claims without waiting for a mandate to end, as long as nothing follows the offer's record. */
  takeOffer(offer: Offer, nowMs: number): void {
    this.#offer = offer;
    this.tick(nowMs);
  }

  /** Makes a primary read the log, because another node reports to have replaced it. */
  verify(): void {
    if (this.#isPrimary && this.#activity === IDLE) this.#check();
  }

  /**
   * Reports that the store has been loaded. Replay starts after the last of `records`, which is
   * null for a renewal's snapshot. The store is consistent from the sequence `coveredBy` on.
   * `seedSnapshot` is the ID of the data that this node offers to an empty log, if any.
   */
  loaded(
    records: readonly CommittedRecord[] | null,
    coveredBy: number,
    nowMs: number,
    seedSnapshot = "",
  ): void {
    this.#seedSnapshot = seedSnapshot;
    this.#isLoading = false;
    if (records !== null) this.#history = new LogHistory(records);
    this.#coveredBy = coveredBy;
    this.#hasUncommitted = seedSnapshot !== "";
    this.#commitReadAtMs = nowMs;
    this.#endReachedAtMs = Infinity;
    this.#check();
  }

  /** Reloads a replica whose store was changed outside the log. */
  invalidate(): void {
    if (!this.#isPrimary && !this.#isLoading) this.#load();
  }

  /** Overrides the obstacle: the group continues with this node's data. */
  force(): void {
    this.#isForced = true;
    this.#coveredBy = 0;
    if (this.#gap === 0 && this.#ahead === null) return;
    this.#gap = 0;
    if (this.#ahead === null) {
      this.#ahead = new LostRecords(this.#history);
      this.#history = new LogHistory(this.#history.records);
    }
    this.#ahead.hasRival = true;
    this.#check();
  }

  /** The result of `save()`: the snapshot's ID, or null on failure. */
  saved(snapshot: string | null, nowMs: number): void {
    const saved = this.#saving;
    this.#saving = null;
    if (this.#ahead === null || this.#ahead !== saved) return;
    if (snapshot === null) this.#retryAtMs = nowMs + CLAIM_MS;
    else this.#ahead.savedAs = snapshot;
  }

  /** Call several times a second. */
  tick(nowMs: number): void {
    if (this.#primary === "" && this.#ahead === null) {
      this.#primary = this.#options.members.primary(this.last.epoch, nowMs)?.node ?? "";
    }
    if (this.#isLoading || this.#isAppending || this.#activity === CHECKING) return;
    if (nowMs < this.#retryAtMs) return;
    if (this.#mustCheck) return this.#check();
    if (this.#activity === READING) {
      const silentSinceMs = Math.max(this.#commitReadAtMs, this.#checkedAtMs);
      if (!this.#isPrimary && this.#isTimeToClaim(nowMs)) return this.#campaign(nowMs);
      if (nowMs - silentSinceMs >= SILENT_MS) this.#check();
    } else if (this.#own !== null) this.#appendOwn();
  }

  // ---- results from the log ---------------------------------------------------------------------

  /** Receives the result of `check()`. `logInfo` is null after a timeout. */
  checked(logInfo: LogInfo | null, nowMs: number): void {
    if (this.#activity !== CHECKING) return;
    this.#activity = IDLE;
    if (logInfo === null) {
      this.#mustCheck = true;
      this.#retryAtMs = nowMs + LOG_RETRY_MS;
      return;
    }
    this.#answeredAtMs = nowMs;
    const { first, last } = logInfo, position = this.#history.last;
    // If only the record that this node applied last is missing from the log, nothing is lost.
    const isInGap = logInfo.record === null && position.sequence >= Math.max(1, first) &&
      position.sequence <= last;
    if (!isInGap && !containsRecord(position, logInfo)) {
      const isTrimmed = position.sequence < first && first <= last;
      if (isTrimmed || position.sequence === 0) return this.#onTrimmed(logInfo);
      return this.#rewind(Math.min(last, position.sequence - 1), first);
    }
    this.#checkedAtMs = nowMs;
    // Sequences continue after a purge.
    this.#readTo = Math.max(position.sequence, first - 1);
    this.#logEnd = last;
    this.#seenTo = Math.min(this.#seenTo, last);
    this.#missingFrom = logInfo.missingFrom ?? Infinity;
    this.#unreadable = 0;
    this.#activity = READING;
    this.#options.log.follow(this.#readTo + 1);
    this.#checkEnd(nowMs);
  }

  read(sequence: number, bytes: Uint8Array, nowMs: number): void {
    if (this.#activity !== READING || this.#mustCheck || sequence <= this.#readTo) return;
    const batch = decodeBatch(bytes), isOurs = batch?.group === this.#options.group;
    // Records up to the checked end belong to this node's history. After that, the log may have
    // been replaced by another history, so a claim is accepted only after a new check.
    const isVerified = sequence <= this.#logEnd, isGap = sequence !== this.#readTo + 1;
    if (!isVerified && (isGap || isOurs && batch.claim !== null)) return this.#check();
    const mayCross = isOurs && this.#ahead !== null &&
      (this.#isForced || this.#ahead.history.contains(recordOf(sequence, batch)));
    if (isGap && !mayCross) return this.#onGap(this.#readTo + 1, nowMs);
    let verdict = isOurs ? this.#history.classify(sequence, batch) : SKIPPED;
    if (mayCross && verdict !== COMMITTED && (isGap || this.#followsUnreadable(batch, verdict))) {
      // The store needs nothing from the missing records, so the history resumes after them.
      this.#history.commit(recordOf(sequence, batch));
      verdict = COMMITTED;
    }
    if (batch === null) this.#unreadable ||= sequence;
    else if (this.#followsUnreadable(batch, verdict)) return this.#onGap(this.#unreadable, nowMs);
    if (!isVerified && verdict === FOREIGN) return this.#onForeignBatch(sequence);
    // A higher epoch implies a committed claim, so this node's history has diverged.
    const isOvertaken = verdict === FOREIGN &&
      batch!.epoch.number > this.#history.last.epoch.number;
    if (isOvertaken && (this.#isPrimary || this.#isElected)) return this.#load();
    this.#readTo = sequence;
    if (isOurs) this.#highestEpochSeen = Math.max(this.#highestEpochSeen, batch.epoch.number);
    if (sequence > this.#seenTo) {
      this.#seenTo = sequence;
      this.#recordAtMs = nowMs;
      if (verdict !== COMMITTED) this.#skipped++;
    }
    if (verdict === COMMITTED) this.#onCommitted(sequence, batch!, nowMs);
    if (this.#activity === READING) this.#checkEnd(nowMs);
  }

  interrupted(nowMs: number): void {
    if (this.#activity !== READING) return;
    this.#activity = IDLE;
    this.#mustCheck = true;
    this.#retryAtMs = nowMs + LOG_RETRY_MS;
    this.#endReachedAtMs = Infinity;
  }

  /** The result of `append()`: a sequence, REFUSED, UNKNOWN or FULL. */
  answered(sequence: number, nowMs: number): void {
    this.#isAppending = false;
    const own = this.#own;
    if (own === null || this.#isLoading) return;
    const isTrusted = this.#isPrimary && this.#activity === IDLE &&
      nowMs - this.#mandateFromMs < MANDATE_MS;
    if (sequence === FULL) {
      this.#fullAtMs = nowMs;
      // The primary could not append either, so its silence is no reason to replace it.
      if (this.#options.members.primary(this.last.epoch, nowMs) !== null) this.#recordAtMs = nowMs;
    }
    if (sequence === UNKNOWN || sequence === FULL) {
      // The same append is retried. If the mandate has expired, another node may have taken over,
      // so check the log first.
      this.#retryAtMs = nowMs + (sequence === FULL ? FULL_RETRY_MS : LOG_RETRY_MS);
      this.#mustCheck ||= !isTrusted;
    } else if (isTrusted && sequence === this.#expected + 1) {
      this.#readTo = this.#logEnd = sequence;
      this.#history.commit({ sequence, epoch: this.#history.last.epoch, number: own.number });
      this.#committedAtMs = nowMs;
      this.#accept(sequence);
    } else if (this.#activity !== CHECKING) this.#check();
  }

  // ---- the log ----------------------------------------------------------------------------------

  /** Checks that the log still has the last committed record, then reads from there. */
  #check(): void {
    if (this.#isAppending) {
      this.#mustCheck = true;
      return;
    }
    this.#mustCheck = false;
    this.#activity = CHECKING;
    this.#options.log.stopReading();
    this.#options.log.check(this.#history.last.sequence);
  }

  /**
   * Handles a batch whose epoch or predecessor is not committed here. It may be a record that all
   * nodes skip, so at first this node only checks the log. If such batches keep arriving, the other
   * nodes are committing them, and this node reloads.
   */
  #onForeignBatch(sequence: number): void {
    if (sequence > this.#foreignSequence) this.#foreignBatches++;
    this.#foreignSequence = sequence;
    if (this.#foreignBatches > FOREIGN_BATCHES_MAX) this.#load();
    else this.#check();
  }

  /** Whether the batch continues from a record that could not be decoded. */
  #followsUnreadable({ claim }: Batch, verdict: number): boolean {
    if (this.#unreadable === 0 || verdict === COMMITTED) return false;
    return verdict === FOREIGN || claim !== null && claim.after.sequence >= this.#unreadable;
  }

  /**
   * Stops reading before a missing record. Keeps the store, which may be the group's newest data.
   */
  #onGap(sequence: number, nowMs: number): void {
    // A trim between the check and the read also looks like a gap.
    if (this.#suspectedGap !== sequence) {
      this.#suspectedGap = sequence;
      return this.#check();
    }
    this.#gap = sequence;
    this.#isElected = false;
    this.#own = null;
    this.#stepDown();
    this.#options.log.stopReading();
    this.interrupted(nowMs);
    this.#retryAtMs = nowMs + RELOAD_MS;
  }

  /** Handles a log that starts after this node's position. */
  #onTrimmed({ first, record, firstRecord = record }: LogInfo): void {
    const batch = firstRecord === null ? null : decodeBatch(firstRecord), held = this.last;
    if (batch === null || held.sequence === 0) return this.#load();
    const start = recordOf(first, batch), { epoch } = batch;
    const isHeld = this.#ahead?.history.contains(start) === true;
    const isLater = epoch.number > held.epoch.number || isSameEpoch(epoch, held.epoch);
    if (isLater && !isHeld) return this.#load();
    const ahead = this.#keepStore();
    if (!isHeld) ahead.hasRival = ahead.hasRivalWrites = true;
    this.#history = new LogHistory([start]);
    if (isSameRecord(start, held)) this.#rejoin();
    this.#check();
  }

  /**
   * Handles a log that has lost this node's last committed record. Keeps the store, and reads the
   * log again from an earlier record. `first` is the log's first sequence, and `end` is the last
   * one that may still match this node's history.
   *
   * Reading restarts well before `end`, because a late duplicate of a record may occupy that
   * record's old sequence.
   */
  #rewind(end: number, first: number): void {
    this.#history = this.#keepStore().history.upTo(end, first);
    this.#check();
  }

  /** Preserves the store's contents: from here on the log is read without being applied. */
  #keepStore(): LostRecords {
    this.#gap = 0;
    if (this.#ahead !== null) return this.#ahead;
    const ahead = this.#ahead = new LostRecords(this.#history);
    this.#isElected = false;
    this.#stepDown();
    return ahead;
  }

  /** Resumes applying the log, which has turned out to contain the store's whole history. */
  #rejoin(): void {
    this.#history = this.#ahead!.history;
    this.#ahead = null;
    this.#isElected = this.#isMine(this.#history.last.epoch);
  }

  #checkEnd(nowMs: number): void {
    if (this.#readTo < this.#logEnd) {
      if (this.#readTo + 1 < this.#missingFrom) return;
      if (this.#ahead === null) return this.#onGap(this.#readTo + 1, nowMs);
      this.#readTo = this.#logEnd;
    }
    this.#reachEnd(nowMs);
  }

  #reachEnd(nowMs: number): void {
    if (this.#endReachedAtMs === Infinity) this.#endReachedAtMs = nowMs;
    this.#hasFollowed ||= this.#ahead === null;
    this.#gap = 0;
    if (!this.#isPrimary && !this.#isElected) {
      // The claim is not in the log, though it may still arrive.
      this.#own = null;
      return;
    }
    this.#activity = IDLE;
    this.#options.log.stopReading();
    if (this.#own !== null) this.#appendOwn();
    if (this.#isPrimary) return;
    this.#isElected = false;
    this.#hasUncommitted = false;
    this.#isPrimary = true;
    const isRenewed = this.#isRenewed;
    this.#isRenewed = false;
    this.#options.state.becomePrimary(isRenewed);
  }

  #sendOwn(bytes: Uint8Array, nowMs: number): void {
    this.#own = { bytes, number: this.next.number, firstSentAtMs: nowMs };
    if (nowMs - this.#mandateFromMs < MANDATE_MS) this.#appendOwn();
    else this.#check();
  }

  #appendOwn(): void {
    this.#isAppending = true;
    this.#expected = this.#readTo;
    this.#options.log.append(this.#expected, this.#own!.bytes);
  }

  // ---- committed records ------------------------------------------------------------------------

  #onCommitted(sequence: number, batch: Batch, nowMs: number): void {
    const { claim, kind } = batch, isMine = this.#isMine(batch.epoch);
    this.#commitReadAtMs = nowMs;
    this.#foreignBatches = this.#unreadable = 0;
    if (sequence >= this.#gap) this.#gap = 0;
    this.#oldestMs = Math.max(this.#oldestMs, batch.oldestMs);
    // A resigning primary gives up the rest of its mandate, so the time may decrease.
    this.#clockMs = kind === BATCH_RESIGN ? batch.clockMs : Math.max(this.#clockMs, batch.clockMs);
    if (this.#ahead !== null && !(isMine && kind === BATCH_RENEWED && this.#isNewer(batch))) {
      return this.#onCommittedWhileAhead(this.#ahead, batch);
    }
    this.#committedAtMs = nowMs;
    if (claim !== null) return this.#onClaim(claim, isMine);
    if (kind === BATCH_RESIGN) this.#hasResigned = true;
    if (isMine) this.#accept(sequence);
    else if (hasEffects(batch)) this.#options.state.apply(sequence, batch);
  }

  #onCommittedWhileAhead(ahead: LostRecords, batch: Batch): void {
    const { claim, kind } = batch, isRenewal = kind === BATCH_RENEWED && this.#isNewer(batch);
    if (!ahead.hasRival) {
      // Either a lagging NATS server had answered, or the lost records were appended again.
      if (isSameRecord(this.#history.last, ahead.history.last)) return this.#rejoin();
      if (ahead.history.contains(this.#history.last)) return;
      // A node that knows nothing of the store's history has started a new history.
      ahead.hasRival = claim?.after.sequence === 0 && !isRenewal;
    }
    // The log has continued without the lost records, possibly through an earlier claim of this
    // node.
    if (!ahead.hasRival || isRenewal) return this.#load(claim?.snapshot);
    ahead.hasRivalWrites ||= changesData(batch);
  }

  #isNewer({ epoch }: Batch): boolean {
    return epoch.number > this.last.epoch.number;
  }

  #onClaim({ node, snapshot }: Claim, isMine: boolean): void {
    this.#primary = node;
    this.#hasResigned = this.#isForced = false;
    this.#seedSnapshot = "";
    this.#own = null;
    if (isMine) {
      this.#ahead = null;
      this.#isElected = true;
      this.#isRenewed = snapshot !== "";
      this.#mandateFromMs = this.#claim!.firstSentAtMs;
      return;
    }
    this.#isElected = false;
    this.#stepDown();
    if (this.#hasUncommitted || snapshot !== "") this.#load(snapshot);
    else this.#options.state.follow();
  }

  #accept(sequence: number): void {
    if (this.#own !== null) this.#mandateFromMs = this.#own.firstSentAtMs;
    this.#own = null;
    this.#fullAtMs = -Infinity;
    this.#options.state.accept(sequence);
    if (!this.#isLeaving) return;
    this.#stepDown();
    if (this.#activity !== READING) this.#check();
  }

  // ---- roles ------------------------------------------------------------------------------------

  #isMine(epoch: Epoch): boolean {
    return this.#claim !== null && isSameEpoch(this.#claim.epoch, epoch);
  }

  #isTimeToClaim(nowMs: number): boolean {
    if (this.role !== "replica" || this.#isLeaving || this.#isElected) return false;
    if (this.#saving !== null || this.obstacle(nowMs) !== null) return false;
    if (!this.#options.mayClaim()) return false;
    if (this.#isForced || this.#isOffered) return this.isCaughtUp;
    const { node, members } = this.#options;
    const view = {
      node,
      last: this.last,
      logEnd: Math.max(this.#logEnd, this.#readTo),
      recordAtMs: this.#recordAtMs,
      endReachedAtMs: this.#endReachedAtMs,
      // After a loss the other nodes need time to report what they hold.
      hasResigned: this.#hasResigned && this.#ahead === null,
      hasSeed: this.#seedSnapshot !== "",
      hasRival: this.#ahead?.hasRival === true,
      isPreferred: this.isPreferred,
      lackedFileCount: this.#options.lackedFileCount(),
    };
    return nowMs >= claimAtMs(view, members, nowMs);
  }

  get #isOffered(): boolean {
    return this.#offer !== null && this.#ahead === null &&
      isSameRecord(this.#offer.after, this.last);
  }

  #campaign(nowMs: number): void {
    // The primary has given up the rest of its mandate, so the time may decrease.
    if (this.#isOffered) this.#clockMs = this.#offer!.clockMs;
    if (this.#ahead === null) return this.#sendClaim(this.#seedSnapshot, nowMs);
    if (this.#ahead.savedAs !== "") return this.#sendClaim(this.#ahead.savedAs, nowMs);
    this.#saving = this.#ahead;
    this.#options.state.save();
  }

  #sendClaim(snapshot: string, nowMs: number): void {
    const { node, group, members, randomId } = this.#options, after = this.#history.last;
    let claim = this.#claim;
    // A retry sends identical bytes, so it does not matter which copy commits.
    if (claim === null || claim.snapshot !== snapshot || !isSameRecord(claim.after, after)) {
      // Other nodes accept a renewal only from a higher epoch than their own.
      const known = this.#ahead === null
        ? []
        : members.current.map(({ last }) => last.epoch.number);
      const number = Math.max(this.#highestEpochSeen, this.last.epoch.number, ...known) + 1;
      const epoch = { number, id: randomId() };
      const times = { oldestMs: this.#oldestMs, clockMs: this.#clockMs };
      const bytes = encodeClaim({ group, epoch, ...times }, { after, node, snapshot });
      claim = { after, node, snapshot, epoch, bytes, firstSentAtMs: nowMs };
      this.#claim = claim;
    }
    this.#own = { bytes: claim.bytes, number: 0, firstSentAtMs: claim.firstSentAtMs };
    this.#appendOwn();
  }

  #stepDown(): void {
    if (!this.#isPrimary) return;
    this.#isPrimary = this.#isYielding = false;
    this.#hasUncommitted = this.#options.state.stepDown();
  }

  #load(snapshot = ""): void {
    this.#stepDown();
    this.#isLoading = true;
    this.#isElected = false;
    this.#ahead = null;
    this.#own = null;
    // This node's own batches are no longer in the store, so it must apply them like any other
    // node's.
    this.#claim = null;
    this.#isRenewed = this.#isForced = this.#hasFollowed = false;
    this.#foreignBatches = this.#gap = this.#suspectedGap = 0;
    this.#primary = "";
    this.#activity = IDLE;
    this.#mustCheck = false;
    this.#options.log.stopReading();
    this.#options.state.load(snapshot === "" ? null : { snapshot, record: this.#history.last });
  }
}
