// A cluster node: applies the role changes and batches that `GroupMember` decides on to the store,
// and tells the workers what they may serve.
//
// The cluster thread must never block for long, or the lease expires, so another thread scans the
// store for snapshots. A loading node serves nobody and may block.
import { fromWallMs, toWallMs } from "../clock.ts";
import { ProcessState } from "../config/settings.ts";
import { DOWN_MS, HEARTBEAT_MS, NODE_TICK_MS, RELOAD_MS } from "../limits.ts";
import { NODE_LOADING, NODE_PRIMARY, NODE_REPLICA } from "../process/cluster_board.ts";
import { BatchSender } from "./batch_sender.ts";
import { loadInitialState } from "./initial_state.ts";
import { LogCompactor } from "./log_compactor.ts";
import { SlotManager } from "./migration/slot_manager.ts";
import type { SlotTableEntry } from "./migration/slot_table.ts";
import type { NodeOptions } from "./node_options.ts";
import { Applier } from "./replication/applier.ts";
import { type Batch, BATCH_SLOTS, decodeText } from "./replication/batch.ts";
import { Batcher } from "./replication/batcher.ts";
import { GroupMember } from "./replication/group_member.ts";
import { Heartbeats } from "./replication/heartbeats.ts";
import { LogDriver } from "./replication/log_driver.ts";
import type { Renewal, StateActions } from "./replication/member_actions.ts";
import type { Heartbeat } from "./replication/membership.ts";
import { sleep } from "./replication/sleep.ts";

/** Effectively no limit: a replica holds what its primary holds and never evicts. */
const REPLICA_LIMIT_BYTES = 2 ** 42;
/** Synchronized clocks differ by less. */
const CLOCK_SKEW_WARNING_MS = 1000;
/** A primary announces its slot table this often, and after each change. */
const ANNOUNCE_SLOTS_MS = 2000;

const nowMs = () => performance.now();

export class Node implements StateActions {
  readonly member: GroupMember;
  readonly slots: SlotManager;
  readonly #options: NodeOptions;
  readonly #heartbeats: Heartbeats;
  readonly #sender: BatchSender;
  readonly #applier: Applier;
  readonly #compactor: LogCompactor;
  readonly #timers: ReturnType<typeof setInterval>[] = [];
  /** The node is a replica, and its store holds only committed changes. */
  #isClean = false;
  #isReady = false;
  /** The node has served clients before, and currently replies with -LOADING. */
  #isPaused = false;
  #hasEnded = false;
  #loadCount = 0;
  #announcedRole = "";
  #slotsAnnouncedAtMs = -Infinity;
  #committedAtMs = 0;
  #onResigned: (() => void) | null = null;

  constructor(options: NodeOptions) {
    const { node, group, log, ring, clock } = options;
    this.#options = options;
    this.#applier = new Applier(options.store, options.loader);
    this.#heartbeats = new Heartbeats(options, () => this.member);
    const driver = new LogDriver(log, nowMs);
    const member = this.member = new GroupMember({
      node,
      group,
      members: this.#heartbeats.members,
      log: driver,
      state: this,
      randomId: () => crypto.getRandomValues(new BigUint64Array(1))[0]!,
    });
    driver.attach(member);
    const batcher = new Batcher(ring, options.parts, options.recordBytesMax);
    const sender = this.#sender = new BatchSender(member, batcher, ring, clock);
    const slots = this.slots = new SlotManager({
      ...options,
      board: options.board.slots,
      batcher,
      isPrimary: () => member.role === "primary",
      log: (record) => sender.appendSlotRecord(record),
    });
    this.#compactor = new LogCompactor({ ...options, member, sender, slots });
  }

  /** Runs until `leave()`. */
  start(): void {
    this.#rejectWrites();
    this.member.start(null, nowMs());
    this.#timers.push(
      setInterval(() => this.#tick(), NODE_TICK_MS),
      setInterval(() => this.#beat(), HEARTBEAT_MS),
    );
    void this.#sender.run();
  }

  /** Commits all accepted writes and resigns. Returns false on a timeout. */
  async leave(timeoutMs: number): Promise<boolean> {
    const endMs = nowMs() + timeoutMs;
    while (this.member.role === "primary" && nowMs() < endMs) {
      if (this.#sender.isDrained) {
        const resigned = new Promise<void>((resolve) => this.#onResigned = resolve);
        this.member.resign(nowMs(), toWallMs(this.#options.clock.nowMs()));
        await Promise.race([resigned, sleep(endMs - nowMs())]);
        break;
      }
      await sleep(NODE_TICK_MS / 10);
    }
    this.#hasEnded = true;
    this.#sender.stop();
    for (const timer of this.#timers) clearInterval(timer);
    this.slots.stepDown();
    return this.member.role !== "primary";
  }

  /** Saves a snapshot and trims the log. Returns an error message, or null. */
  snapshot(): Promise<string | null> {
    return this.#compactor.compact();
  }

  /** Receives the slot table of any group's primary. */
  onSlotTable(group: number, entries: readonly SlotTableEntry[]): void {
    if (group !== this.#options.group) this.slots.onSlotTable(group, entries);
  }

  /** Receives the heartbeat of any node, including this one. */
  onHeartbeat(heartbeat: Heartbeat, group = this.#options.group): void {
    this.#heartbeats.onHeartbeat(heartbeat, group, nowMs());
  }

  // ---- StateActions ------------------------------------------------------------------------------

  apply(_sequence: number, batch: Batch): void {
    this.#checkClean();
    if (!this.#isClean) return;
    if (batch.kind === BATCH_SLOTS) return this.slots.apply(JSON.parse(decodeText(batch)));
    const { board, onBroken } = this.#options, error = this.#applier.apply(batch);
    // Skipping a change would make this node diverge for good.
    if (error !== null) return onBroken(`a change of the group's log cannot be applied: ${error}`);
    this.#applyDatabaseTable();
    this.#compactor.addBatch(batch.bytes.length);
    board.expiryBoundMs = Math.max(board.expiryBoundMs, fromWallMs(batch.oldestMs));
    // Reported once the member has finished with this batch.
    if (this.#heartbeats.isPolled) queueMicrotask(() => this.#heartbeats.report());
  }

  accept(): void {
    const { ring, board } = this.#options, { batch, change } = this.#sender.takeCommitted();
    if (change !== null) {
      this.slots.apply(change.record);
      this.#slotsAnnouncedAtMs = -Infinity;
      change.resolve(true);
    }
    this.#committedAtMs = nowMs();
    if (batch !== null) {
      this.#compactor.addBatch(batch.bytes.length);
      if (batch.cursor !== null) {
        ring.setSynced(batch.cursor);
        this.#heartbeats.accept(batch.cursor);
      }
      board.acceptedSequence = this.member.last.sequence;
    }
    board.leaseEndsAtMs = this.member.leaseEndsAtMs;
    board.expiryBoundMs = this.#sender.leaseClockMs;
    board.tellProgress();
    this.#onResigned?.();
    // The member has to finish with this batch before it takes the next.
    queueMicrotask(() => {
      this.#heartbeats.pollReplicas(nowMs());
      this.#sender.resume();
    });
  }

  becomePrimary(isRenewed: boolean): void {
    const { ring, store, settings, board, clock, say } = this.#options;
    if (isRenewed) this.#sender.discardChanges();
    this.#isClean = false;
    this.#committedAtMs = nowMs();
    // A key that the previous primary reported as expired must not reappear.
    const raisedMs = clock.raise(fromWallMs(this.member.clockMs));
    if (raisedMs > CLOCK_SKEW_WARNING_MS) {
      const skewS = (raisedMs / 1000).toFixed(1);
      say("warning", `the previous primary's clock was ${skewS} s ahead: keys expire by it`);
    }
    this.#heartbeats.becomePrimary();
    store.account.limitBytes = settings.maxmemoryBytes;
    board.leaseEndsAtMs = this.member.leaseEndsAtMs;
    board.role = NODE_PRIMARY;
    ring.setWorking();
    this.slots.becomePrimary();
    queueMicrotask(() => this.#sender.send());
  }

  stepDown(): boolean {
    // Paused first, because a read that starts now might see uncommitted changes.
    this.#pauseClients();
    this.#rejectWrites();
    this.slots.stepDown();
    const hasUncommitted = this.#sender.stepDown();
    if (!hasUncommitted) this.follow();
    return hasUncommitted;
  }

  follow(): void {
    const { store, board } = this.#options;
    this.#sender.dropBatch();
    this.#isClean = true;
    store.account.limitBytes = REPLICA_LIMIT_BYTES;
    board.role = NODE_REPLICA;
  }

  load(renewal: Renewal | null): void {
    void this.#load(renewal);
  }

  save(): void {
    const { node, snapshots, say } = this.#options, id = `renewal-${node}-${Math.floor(nowMs())}`;
    const position = { records: null, coveredBy: 0, slots: this.slots.entries };
    snapshots.save(id, () => Promise.resolve(position)).then(
      () => this.member.saved(id, nowMs()),
      ({ message }) => {
        say("warning", `the replication log lost its tail, and a snapshot failed: ${message}`);
        this.member.saved(null, nowMs());
      },
    );
  }

  // ---- the store ---------------------------------------------------------------------------------

  async #load(renewal: Renewal | null): Promise<void> {
    const { board, store, say } = this.#options;
    this.#pauseClients();
    this.#isClean = false;
    board.role = NODE_LOADING;
    board.expiryBoundMs = 0;
    if (this.#loadCount++ > 0) {
      say("warning", "this node has diverged from its shard group: reloading");
      await sleep(RELOAD_MS);
    }
    for (;; await sleep(RELOAD_MS)) {
      this.#sender.reset();
      this.#applier.reset();
      this.slots.load(null);
      store.account.limitBytes = REPLICA_LIMIT_BYTES;
      const state = await loadInitialState(this.#options, renewal);
      if (state === null) continue;
      this.#applyDatabaseTable();
      this.slots.load(state.slots ?? null);
      this.#isClean = state.seedSnapshot === "";
      return this.member.loaded(state.records, state.coveredBy, nowMs(), state.seedSnapshot);
    }
  }

  /** Publishes a replicated SWAPDB. */
  #applyDatabaseTable(): void {
    const { loader, settings } = this.#options;
    if (loader.table === null) return;
    settings.setDatabaseTable(loader.table);
    loader.table = null;
  }

  /** A command that started before the node stepped down may have changed the store after it. */
  #checkClean(): void {
    if (this.#isClean && !this.#options.ring.isEmpty) {
      this.#isClean = false;
      this.member.invalidate();
    }
  }

  // ---- clients -----------------------------------------------------------------------------------

  #rejectWrites(): void {
    const { ring, board } = this.#options;
    board.leaseEndsAtMs = -Infinity;
    board.role = NODE_REPLICA;
    ring.setFailed("READONLY You can't write against a read only replica.");
    board.tellProgress();
  }

  /** Commands get -LOADING until `#serveClients()`. */
  #pauseClients(): void {
    const { settings, board, say } = this.#options;
    if (settings.state !== ProcessState.READY) return;
    settings.state = ProcessState.STARTING;
    board.isPaused = true;
    this.#isPaused = true;
    if (this.member.role === "primary") {
      say("warning", "the replication log accepts no writes: commands are rejected");
    }
  }

  #serveClients(): void {
    const { settings, board, onReady } = this.#options;
    if (!this.#isReady) {
      this.#isReady = true;
      onReady();
    } else if (this.#isPaused) {
      this.#isPaused = false;
      board.isPaused = false;
      if (settings.state === ProcessState.STARTING) settings.state = ProcessState.READY;
    }
  }

  // ---- timers ------------------------------------------------------------------------------------

  #tick(): void {
    if (this.#hasEnded) return;
    const { board, store } = this.#options, { role } = this.member;
    board.showClock(nowMs());
    this.#checkClean();
    // CONFIG SET maxmemory takes effect when the node becomes primary.
    if (this.#isClean) store.account.limitBytes = REPLICA_LIMIT_BYTES;
    this.member.tick(nowMs());
    this.#sender.resume();
    // Clients are looking for the primary, so a new role is announced immediately.
    if (this.member.role !== this.#announcedRole) this.#beat();
    if (role === "primary" && nowMs() - this.#committedAtMs >= DOWN_MS) return this.#pauseClients();
    if (role === "loading") return;
    if (role === "replica" && !(this.#isClean && this.member.isCaughtUp)) return;
    this.#serveClients();
    if (this.member.role !== "loading") this.slots.tick();
  }

  #beat(): void {
    if (this.#hasEnded) return;
    const { name, say, announceSlots } = this.#options, { role, last } = this.member;
    this.#heartbeats.beat(this.slots.slotsByGroup, this.#loadCount - 1, nowMs());
    if (role !== this.#announcedRole) {
      this.#announcedRole = role;
      say("info", `cluster ${name}: this node is ${role}, epoch ${last.epoch.number}`);
    }
    if (role !== "primary") return;
    void this.#compactor.compactIfDue();
    if (nowMs() - this.#slotsAnnouncedAtMs < ANNOUNCE_SLOTS_MS) return;
    this.#slotsAnnouncedAtMs = nowMs();
    announceSlots(this.slots.entries);
  }
}
