// One node of a group: its memory and its ring on one side, the rules of `group_member.ts` on the other.
//
// It runs in a thread with an event loop, which must never stand still for long: the lease would end. So snapshots are
// walked by another thread. While the node loads it serves nobody, and may take its time.
// Longer than most files, because leading, following, loading and leaving change one state, and each depends on all of it.
import { type Clock, fromWallMs, toWallMs } from "../clock.ts";
import { ProcessState, type Settings } from "../config/settings.ts";
import {
  COMPACT_BYTES_MIN,
  DOWN_MS,
  HEARTBEAT_MS,
  LEASE_MS,
  NODE_TICK_MS,
  RECORD_REPLAY_BYTES,
  RELOAD_MS,
  RENEW_MS,
  REPLICA_EXPIRY_MS,
  SNAPSHOT_RETRY_MS,
} from "../limits.ts";
import type { EffectRecorder } from "../persistence/effect_recorder.ts";
import type { EntryLoader } from "../persistence/entry_loader.ts";
import {
  type ClusterBoard,
  NODE_LOADING,
  NODE_PRIMARY,
  NODE_REPLICA,
} from "../process/cluster_board.ts";
import type { HeldStore } from "./replication/replica_store.ts";
import { FRAME_GROUPS } from "../wal/files/frame.ts";
import type { PartSource } from "../wal/writer/log_writer.ts";
import type { Ring } from "../wal/ring.ts";
import { Applier } from "./replication/applier.ts";
import {
  type Batch,
  BATCH_PART,
  BATCH_SLOTS,
  type CountedRecord,
  decodeText,
  encodeEmpty,
  encodeText,
  NO_RECORD,
  writeBatchHead,
} from "./replication/batch.ts";
import { Batcher, type Taken } from "./replication/batcher.ts";
import type { GroupLog } from "./replication/replication_log.ts";
import {
  beginsHistory,
  GroupMember,
  type Renewal,
  type StateOrders,
} from "./replication/group_member.ts";
import { LogLink } from "./replication/log_driver.ts";
import { Heartbeats } from "./replication/heartbeats.ts";
import type { Heartbeat } from "./replication/membership.ts";
import { SlotKeeper, type SlotTransfer } from "./migration/slot_manager.ts";
import type { LedgerEntry, SlotRecord } from "./migration/slot_table.ts";
import type { SlotAnswer, SlotQuestion } from "./migration/migration_messages.ts";

/** More than any arena holds: a replica has what its primary has, and evicts nothing by itself. */
const REPLICA_LIMIT_BYTES = 2 ** 42;

/** Machines whose clocks are kept differ by less. */
const CLOCKS_APART_MS = 1000;

/** What a snapshot says of the log: see `GroupMember.loaded()`. */
export interface SnapshotPlace {
  /** The group's slots at that place; absent: as they were at first. */
  readonly slots?: readonly LedgerEntry[];
  readonly records: readonly CountedRecord[] | null;
  readonly coveredBy: number;
}

export interface NodeSnapshots {
  /** Replaces what memory holds by the latest snapshot, or a renewal's; null: there is none. Throws if it cannot. */
  load(id: string | undefined): Promise<SnapshotPlace | null>;
  /**
   * Loads what this node held before it was one, and keeps that for all nodes; gives the snapshot's id, null if there is
   * nothing. Throws if it cannot.
   */
  begin(): Promise<string | null>;
  /**
   * Keeps what memory holds for all nodes; gives the snapshot's length, or null if `cover` gives none. Throws if it cannot.
   * `cover` is asked once the walk is over.
   */
  make(id: string, cover: () => Promise<SnapshotPlace | null>): Promise<number | null>;
}

export interface NodeOptions {
  readonly node: string;
  readonly address: string;
  /** Where clients of HTTP reach this node; null: nowhere. */
  readonly http: string | null;
  readonly name: string;
  /** The group's number: the first one begins with all slots. */
  readonly group: number;
  readonly effects: EffectRecorder;
  readonly transfer: SlotTransfer;
  /** Asks another group's primary; null: no answer in time. */
  readonly ask: (group: number, question: SlotQuestion) => Promise<SlotAnswer | null>;
  /** Has a worker evict entries for so many bytes that come with slots. */
  readonly makeRoom: (bytes: number) => void;
  /** Says to all other groups which slots this one has. */
  readonly tellSlots: (entries: readonly LedgerEntry[]) => void;
  readonly log: GroupLog & { trim(first: number): Promise<boolean> };
  readonly recordBytesMax: number;
  readonly ring: Ring;
  readonly parts: PartSource;
  readonly store: HeldStore;
  readonly settings: Settings;
  readonly clock: Clock;
  readonly board: ClusterBoard;
  readonly loader: EntryLoader;
  readonly snapshots: NodeSnapshots;
  readonly beat: (heartbeat: Heartbeat) => void;
  /** Called once, when the node may serve for the first time. */
  readonly onReady: () => void;
  /** Nothing can be done but to end the process. */
  readonly onBroken: (why: string) => void;
  readonly say: (level: "info" | "warning" | "error", text: string) => void;
}

interface SlotOrder {
  readonly record: SlotRecord;
  /** The end of the ring as it came: all before goes first. */
  readonly tail: number;
  readonly resolve: (isAccepted: boolean) => void;
}

/** A primary says this often which slots its group has, beside each change. */
const SLOTS_TOLD_MS = 2000;

const nowMs = () => performance.now();
const pause = (ms: number) => new Promise<void>((resolve) => setTimeout(resolve, ms));

export class Node implements StateOrders {
  readonly member: GroupMember;
  readonly #beats: Heartbeats;
  readonly #options: NodeOptions;
  readonly #batcher: Batcher;
  readonly #applier: Applier;
  readonly slots: SlotKeeper;
  /** Changes of slots that wait for the log, and the one that was sent. */
  readonly #orders: SlotOrder[] = [];
  #order: SlotOrder | null = null;
  #slotsToldAtMs = -Infinity;
  /** Sent or to be sent, and not accepted. */
  #pending: Taken | null = null;
  #sentAtMs = -Infinity;
  /** It does not lead, and nothing is in the ring that it took as a primary. */
  #isClean = false;
  #isReady = false;
  /** It has served before, and answers nobody until it may again. */
  #isPaused = false;
  #acceptedAtMs = 0;
  #loads = 0;
  #bytesSinceSnapshot = 0;
  #snapshotBytes = 0;
  #isSnapshotRunning = false;
  #snapshotAfterMs = -Infinity;
  #shownRole = "";
  #clockMs = 0;
  /** Lets the ring be watched again: a batch is accepted, or a tick has passed. */
  #goOn: () => void = () => {};
  #onResigned: (() => void) | null = null;
  #hasEnded = false;
  readonly #timers: ReturnType<typeof setInterval>[] = [];

  constructor(options: NodeOptions) {
    const { node, log, ring, parts, recordBytesMax, loader } = options;
    this.#options = options;
    this.#batcher = new Batcher(ring, parts, recordBytesMax);
    this.#applier = new Applier(options.store, loader);
    this.slots = new SlotKeeper({
      ...options,
      board: options.board.slots,
      batcher: this.#batcher,
      isLeading: () => this.member.role === "primary",
      log: (record) => this.#log(record),
    });
    this.#beats = new Heartbeats(options, () => this.member);
    const link = new LogLink(log, nowMs);
    this.member = new GroupMember({
      node,
      group: options.group,
      members: this.#beats.members,
      log: link,
      state: this,
      randomId: () => crypto.getRandomValues(new BigUint64Array(1))[0]!,
    });
    link.serve(this.member);
  }

  /** Serves until `leave()`. */
  start(): void {
    this.#refuseWrites();
    this.member.start(null, nowMs());
    this.#timers.push(
      setInterval(() => this.#tick(), NODE_TICK_MS),
      setInterval(() => this.#beat(), HEARTBEAT_MS),
    );
    void this.#watchRing();
  }

  /** All that was taken is accepted, and another may lead at once; false: not in time. */
  async leave(timeoutMs: number): Promise<boolean> {
    const endMs = nowMs() + timeoutMs, { ring } = this.#options;
    while (this.member.role === "primary" && nowMs() < endMs) {
      if (this.member.isFree && this.#pending === null && ring.isEmpty) {
        const isResigned = new Promise<void>((resolve) => this.#onResigned = resolve);
        this.member.resign(nowMs(), toWallMs(this.#options.clock.nowMs()));
        await Promise.race([isResigned, pause(endMs - nowMs())]);
        break;
      }
      await pause(NODE_TICK_MS / 10);
    }
    this.#hasEnded = true;
    for (const timer of this.#timers) clearInterval(timer);
    this.slots.yield();
    return this.member.role !== "primary";
  }

  /** Takes what another group's primary says of its slots. */
  hearSlots(group: number, entries: readonly LedgerEntry[]): void {
    if (group !== this.#options.group) this.slots.hear(group, entries);
  }

  /** Takes what a node says of itself, which may be this one, or of another group. */
  hear(heartbeat: Heartbeat, group = this.#options.group): void {
    this.#beats.hear(heartbeat, group, nowMs());
  }

  // ---- what the member asks for ---------------------------------------------------------------------

  apply(_sequence: number, batch: Batch): void {
    this.#looksClean();
    if (!this.#isClean) return;
    if (batch.kind === BATCH_SLOTS) return this.slots.apply(JSON.parse(decodeText(batch)));
    const refused = this.#applier.apply(batch);
    if (refused !== null) {
      // A node that skips a change would hold something else than all others from then on.
      return this.#options.onBroken(`a change of the group's log cannot be applied: ${refused}`);
    }
    const { board } = this.#options;
    this.#takeTable();
    this.#bytesSinceSnapshot += batch.bytes.length + RECORD_REPLAY_BYTES;
    board.expiryBoundMs = Math.max(board.expiryBoundMs, fromWallMs(batch.oldestMs));
    // The member counts it once this is over.
    if (this.#beats.isAsked) queueMicrotask(() => this.#beats.report());
  }

  accept(): void {
    const { ring, board } = this.#options, taken = this.#pending, order = this.#order;
    this.#pending = this.#order = null;
    if (order !== null) {
      this.slots.apply(order.record);
      this.#slotsToldAtMs = -Infinity;
      order.resolve(true);
    }
    this.#acceptedAtMs = nowMs();
    if (taken !== null) {
      this.#bytesSinceSnapshot += taken.bytes.length + RECORD_REPLAY_BYTES;
      if (taken.cursor !== null) {
        ring.setSynced(taken.cursor);
        this.#beats.accept(taken.cursor);
      }
    }
    if (taken !== null) board.acceptedSequence = this.member.last.sequence;
    board.leaseEndsAtMs = this.member.leaseEndsAtMs;
    board.expiryBoundMs = this.#clockMs;
    board.tellProgress();
    this.#onResigned?.();
    // The member has to be done with this batch before it takes the next.
    queueMicrotask(() => {
      this.#beats.ask(nowMs());
      this.#pump();
      this.#goOn();
    });
  }

  lead(isRenewed: boolean): void {
    const { ring, store, settings, board, clock, say } = this.#options;
    if (isRenewed) {
      this.#batcher.discard();
      this.#pending = null;
    }
    this.#isClean = false;
    this.#acceptedAtMs = nowMs();
    // What the old primary's clients saw expire does not return.
    const raisedMs = clock.raise(fromWallMs(this.member.clockMs));
    if (raisedMs > CLOCKS_APART_MS) {
      const apartS = (raisedMs / 1000).toFixed(1);
      say("warning", `the primary before had a clock that is ${apartS} s ahead: entries go by it`);
    }
    this.#beats.lead();
    store.account.limitBytes = settings.maxmemoryBytes;
    board.leaseEndsAtMs = this.member.leaseEndsAtMs;
    board.role = NODE_PRIMARY;
    ring.setWorking();
    this.slots.lead();
    queueMicrotask(() => this.#pump());
  }

  yield(): boolean {
    // In this order: who begins to read from now on may see changes that were not accepted.
    this.#pause();
    this.#refuseWrites();
    this.slots.yield();
    const { ring } = this.#options, isOrdered = this.#order !== null;
    this.#dropOrders();
    const holdsMore = isOrdered || this.#batcher.insertedCount > 0 ||
      this.#pending !== null && this.#pending.bytes.length > 0 || !ring.isEmpty ||
      this.#batcher.isWithin;
    if (!holdsMore) this.#follow();
    return holdsMore;
  }

  follow(): void {
    this.#follow();
  }

  /** Who has ordered them learns that this node does not lead any more. */
  #dropOrders(): void {
    for (const { resolve } of this.#orders.splice(0)) resolve(false);
    this.#order?.resolve(false);
  }

  /** Has slots changed once all that memory shows by now is accepted; false: another leads by then. */
  #log(record: SlotRecord): Promise<boolean> {
    if (this.member.role !== "primary") return Promise.resolve(false);
    const { ring } = this.#options;
    return new Promise((resolve) => {
      this.#orders.push({ record, resolve, tail: ring.tail });
      this.#pump();
    });
  }

  load(renewal: Renewal | null): void {
    void this.#load(renewal);
  }

  save(): void {
    const id = `renewal-${this.#options.node}-${Math.floor(nowMs())}`;
    const place = { records: null, coveredBy: 0, slots: this.slots.entries };
    this.#options.snapshots.make(id, () => Promise.resolve(place)).then(
      () => this.member.saved(id, nowMs()),
      (error) => {
        this.#options.say(
          "warning",
          `the log has lost its end, and no snapshot can be kept: ${error.message}`,
        );
        this.member.saved(null, nowMs());
      },
    );
  }

  // ---- memory ---------------------------------------------------------------------------------------

  #follow(): void {
    this.#pending = null;
    this.#isClean = true;
    const { store, board } = this.#options;
    store.account.limitBytes = REPLICA_LIMIT_BYTES;
    board.role = NODE_REPLICA;
  }

  #refuseWrites(): void {
    const { ring, board } = this.#options;
    board.leaseEndsAtMs = -Infinity;
    board.role = NODE_REPLICA;
    ring.setFailed("READONLY You can't write against a read only replica.");
    board.tellProgress();
  }

  /** What SWAPDB has done. */
  #takeTable(): void {
    const { loader, settings } = this.#options;
    if (loader.table === null) return;
    settings.setDatabaseTable(loader.table);
    loader.table = null;
  }

  /** A command that had begun before the node stopped to lead may have changed memory afterwards. */
  #looksClean(): void {
    if (this.#isClean && !this.#options.ring.isEmpty) {
      this.#isClean = false;
      this.member.spoiled();
    }
  }

  async #load(renewal: Renewal | null): Promise<void> {
    const { board, store, log, snapshots, say } = this.#options;
    this.#pause();
    this.#isClean = false;
    board.role = NODE_LOADING;
    board.expiryBoundMs = 0;
    if (this.#loads++ > 0) {
      say("warning", "what this node holds is not what its group has: it loads anew");
      await pause(RELOAD_MS);
    }
    for (;; await pause(RELOAD_MS)) {
      this.#pending = this.#order = null;
      this.#batcher.discard();
      this.#applier.reset();
      this.slots.load(null);
      store.account.limitBytes = REPLICA_LIMIT_BYTES;
      store.flush(-1);
      store.searches.removeAll(-1);
      for (const name of store.functions.names) store.functions.remove(name);
      try {
        const place = await snapshots.load(renewal?.snapshot);
        this.#takeTable();
        if (place !== null) {
          this.slots.load(place.slots ?? null);
          this.#isClean = true;
          this.member.loaded(place.records, place.coveredBy, nowMs());
          return;
        }
        const look = renewal === null ? await log.look(0) : null;
        if (look !== null && look.last < Math.max(1, look.first)) {
          const beginning = this.#options.group === 1 ? await snapshots.begin() : null;
          this.#takeTable();
          this.#isClean = beginning === null;
          this.member.loaded([NO_RECORD], 0, nowMs(), beginning ?? "");
          return;
        }
        if (look !== null && beginsHistory(look)) {
          this.#isClean = true;
          this.member.loaded([NO_RECORD], 0, nowMs());
          return;
        }
        if (look !== null) say("error", "the log begins behind a snapshot that is not there");
      } catch (error) {
        say("warning", `the group's state cannot be loaded: ${(error as Error).message}`);
      }
    }
  }

  // ---- rounds ---------------------------------------------------------------------------------------

  #tick(): void {
    if (this.#hasEnded) return;
    const { board, settings, store, onReady } = this.#options, { role } = this.member;
    board.showClock(nowMs());
    this.#looksClean();
    // CONFIG SET maxmemory counts once the node leads.
    if (this.#isClean) store.account.limitBytes = REPLICA_LIMIT_BYTES;
    this.member.tick(nowMs());
    this.#pump();
    this.#goOn();
    // Clients look for the primary: others are told at once.
    if (this.member.role !== this.#shownRole) this.#beat();
    const isSilent = role === "primary" && nowMs() - this.#acceptedAtMs >= DOWN_MS;
    if (isSilent) return this.#pause();
    if (role === "loading" || role === "replica" && !(this.#isClean && this.member.isLevel)) return;
    if (!this.#isReady) {
      this.#isReady = true;
      onReady();
    } else if (this.#isPaused) {
      this.#isPaused = false;
      board.isPaused = false;
      if (settings.state === ProcessState.STARTING) settings.state = ProcessState.READY;
    }
  }

  /** Commands are answered as those of a server that loads, until a look finds that they may run again. */
  #pause(): void {
    const { settings, board, say } = this.#options;
    if (settings.state !== ProcessState.READY) return;
    settings.state = ProcessState.STARTING;
    board.isPaused = true;
    this.#isPaused = true;
    if (this.member.role === "primary") {
      say("warning", "the group's log takes nothing: commands are refused");
    }
  }

  async #watchRing(): Promise<void> {
    const { ring } = this.#options;
    while (!this.#hasEnded) {
      await ring.slept(NODE_TICK_MS, () => !ring.isEmpty && this.member.isFree);
      this.#pump();
      if (ring.isEmpty || this.member.role !== "primary") continue;
      // The next batch is sent as soon as this one is accepted. A timer for each of them would cost a tenth of the thread's CPU.
      await new Promise<void>((resolve) => this.#goOn = resolve);
    }
  }

  #pump(): void {
    const { member } = this;
    if (!member.isFree || this.#hasEnded) return;
    this.#takeNext();
    const isDue = nowMs() - this.#sentAtMs >= RENEW_MS;
    if (this.#pending === null && this.#order === null && !isDue) return;
    const { clock } = this.#options, clockNowMs = clock.nowMs(), wallMs = toWallMs(clockNowMs);
    this.#clockMs = clockNowMs + LEASE_MS;
    const facts = {
      ...member.next,
      kind: this.#pending?.kind ?? FRAME_GROUPS,
      groups: this.#pending?.groups ?? 0,
      oldestMs: wallMs - REPLICA_EXPIRY_MS,
      clockMs: wallMs + LEASE_MS,
    };
    const bytes = this.#order !== null
      ? encodeText({ ...facts, kind: BATCH_SLOTS }, JSON.stringify(this.#order.record))
      : this.#pending?.bytes ?? encodeEmpty(facts);
    if (this.#pending !== null) writeBatchHead(bytes, facts);
    this.#sentAtMs = nowMs();
    member.send(bytes, nowMs());
  }

  /** Finds what is to be sent, unless something was sent and not accepted. */
  #takeNext(): void {
    if (this.#pending !== null || this.#order !== null) return;
    const batcher = this.#batcher, isBetween = !batcher.isWithin && batcher.insertedCount === 0;
    const isOrdered = this.#orders.length > 0 && this.#options.ring.isSynced(this.#orders[0]!.tail);
    if (isBetween && isOrdered) this.#order = this.#orders.shift()!;
    else this.#pending = batcher.next();
  }

  #beat(): void {
    if (this.#hasEnded) return;
    const { name, say } = this.#options, { member } = this, atMs = nowMs();
    this.#beats.beat(this.slots.shares, this.#loads - 1, atMs);
    if (member.role !== this.#shownRole) {
      this.#shownRole = member.role;
      say(
        "info",
        `cluster ${name}: this node is ${member.role}, epoch ${member.last.epoch.number}`,
      );
    }
    if (member.role !== "primary") return;
    void this.#keepSnapshot();
    if (atMs - this.#slotsToldAtMs < SLOTS_TOLD_MS) return;
    this.#slotsToldAtMs = atMs;
    this.#options.tellSlots(this.slots.entries);
  }

  // ---- snapshots ------------------------------------------------------------------------------------

  /** Makes a snapshot once the log has grown by as much as the last one. */
  async #keepSnapshot(): Promise<void> {
    if (this.#bytesSinceSnapshot < Math.max(COMPACT_BYTES_MIN, this.#snapshotBytes)) return;
    if (this.#isSnapshotRunning || nowMs() < this.#snapshotAfterMs) return;
    const why = await this.snapshot();
    if (why === null) return;
    this.#snapshotAfterMs = nowMs() + SNAPSHOT_RETRY_MS;
    this.#options.say("warning", `no snapshot of the group was kept: ${why}`);
  }

  /** Keeps what memory holds for all nodes, and trims the log behind it; gives why not, or null. */
  async snapshot(): Promise<string | null> {
    const { snapshots, ring, log } = this.#options, { member } = this;
    if (this.#isSnapshotRunning) return "another snapshot is being made";
    const isLeading = () => member.role === "primary";
    if (!isLeading()) return "this node does not lead its group: ask the primary";
    this.#isSnapshotRunning = true;
    try {
      // Replay cannot begin within a group.
      while (this.#batcher.isWithin || this.#pending?.kind === BATCH_PART) {
        await pause(NODE_TICK_MS);
      }
      const { records } = member, { entries } = this.slots, bytesBefore = this.#bytesSinceSnapshot;
      const bytes = await snapshots.make(crypto.randomUUID(), async () => {
        // The walk has met changes that are not accepted yet.
        const { tail } = ring;
        while (isLeading() && !ring.isSynced(tail)) await pause(NODE_TICK_MS);
        return isLeading() ? { records, coveredBy: member.last.sequence, slots: entries } : null;
      });
      if (bytes === null) return "this node does not lead its group any more";
      this.#snapshotBytes = bytes;
      this.#bytesSinceSnapshot -= bytesBefore;
      return await log.trim(records.at(-1)!.sequence) ? null : "the log cannot be trimmed";
    } catch (error) {
      return (error as Error).message;
    } finally {
      this.#isSnapshotRunning = false;
    }
  }
}
