// A cluster node: applies the role changes and batches that `GroupMember` decides on to the store,
// and tells the workers what they may serve.
//
// A primary that stalls loses its mandate. So it never blocks on a shard's lock, works in slices,
// and leaves the scans for snapshots to another thread. Replicas and loading nodes may block.
//
// A primary that needs a lock queues for it (`store/lock_queue.ts`), and the holder hands it over.
// Mandate renewals and heartbeats stay on this thread, so a primary that cannot log its writes
// still loses its mandate.
//
// Expiry never overtakes a write. Each worker announces its clock between commands, and a batch
// carries the oldest of these times. Replicas remove keys only up to that time, so an EXPIRE in
// flight still finds its key. A new primary's clock starts no earlier than the end of the last
// mandate, and a group that takes slots advances its clock to the source's, so no expired key
// returns.
import { fromWallMs, toWallMs } from "../clock.ts";
import { HEARTBEAT_MS, MANDATE_MS, NODE_TICK_MS, RELOAD_MS, SUSPECT_MS } from "../limits.ts";
import { SnapshotAge } from "../persistence/snapshot_age.ts";
import { FIRST_FORMAT_LEVEL } from "../process/format_levels.ts";
import * as states from "../process/shared_cluster_state.ts";
import { BackupSource } from "./backup_source.ts";
import { BatchSender, type ControlRecord } from "./batch_sender.ts";
import { Catalog } from "./catalog.ts";
import { ClientAccess } from "./client_access.ts";
import { FormatGuard } from "./format_guard.ts";
import { type InitialState, loadInitialState } from "./initial_state.ts";
import { LogAge } from "./log_age.ts";
import { LogCompactor } from "./log_compactor.ts";
import type { CatalogUpdate } from "./migration/definitions.ts";
import { type GroupTables, SnapshotCorrupt } from "./migration/group_snapshots.ts";
import { NOT_PRIMARY, SlotManager } from "./migration/slot_manager.ts";
import type { SlotTableEntry } from "./migration/slot_table.ts";
import { NodeHealth } from "./node_health.ts";
import type { NodeOptions } from "./node_options.ts";
import { Applier } from "./replication/applier.ts";
import {
  type Batch,
  BATCH_CATALOG,
  BATCH_HEADER_BYTES,
  BATCH_SLOTS,
  decodeText,
} from "./replication/batch.ts";
import { Batcher } from "./replication/batcher.ts";
import { DatabaseSwaps } from "./replication/database_swaps.ts";
import { GroupMember } from "./replication/group_member.ts";
import { Heartbeats } from "./replication/heartbeats.ts";
import { LogDriver } from "./replication/log_driver.ts";
import type { Renewal, StateActions } from "./replication/member_actions.ts";
import type { Condition, Heartbeat } from "./replication/membership.ts";
import { sleep } from "../runtime/sleep.ts";
import { RowPacking } from "./row_packing.ts";
import { SwitchOver } from "./switch_over.ts";
import { UserCopy } from "./user_copy.ts";

/** Effectively no limit: a replica holds what its primary holds and never evicts. */
const REPLICA_LIMIT_BYTES = 2 ** 42;
/** A replica above this multiple of `maxmemory` holds keys that its primary has deleted. */
const BEHIND_RATIO = 17 / 16;
/** The time for compacting the store after a replayed batch, and on becoming primary. */
const BATCH_COMPACTION_MS = 2, PROMOTION_COMPACTION_MS = 100;
/** A larger skew than this suggests that the nodes' clocks are not synchronized. */
const CLOCK_SKEW_WARNING_MS = 1000;
/** A primary announces its slot table this often, and after each change. */
const ANNOUNCE_SLOTS_MS = 2000;

const nowMs = () => performance.now();

export class Node implements StateActions {
  readonly member: GroupMember;
  readonly slots: SlotManager;
  readonly backups: BackupSource;
  readonly switchOver: SwitchOver;
  readonly format: FormatGuard;
  readonly tables: GroupTables;
  readonly #options: NodeOptions;
  readonly #heartbeats: Heartbeats;
  readonly #sender: BatchSender;
  readonly #swaps: DatabaseSwaps;
  readonly #applier: Applier;
  readonly #catalog: Catalog;
  readonly #age: LogAge;
  readonly #compactor: LogCompactor;
  readonly #clients: ClientAccess;
  readonly #packing: RowPacking;
  readonly #health: NodeHealth;
  readonly #userCopy: UserCopy;
  readonly #timers: ReturnType<typeof setInterval>[] = [];
  /** The node is a replica, and its store holds only committed changes. */
  #isClean = false;
  #startedAtMs = Infinity;
  #hasEnded = false;
  #loadCount = 0;
  /** Whether the store was last loaded from a backup, which has a format level of its own. */
  #isFromBackup = false;
  /**
   * The log sequence of the last loaded snapshot, or null once the node has caught up from there.
   */
  #loadedSequence: number | null = null;
  /** The last `catalogVersion` whose changes were logged. Null forces the next comparison. */
  #catalogVersion: number | null = null;
  #announcedRole = "";
  #announcedCondition: Condition | null = null;
  #slotsAnnouncedAtMs = -Infinity;
  #onResigned: (() => void) | null = null;

  constructor(options: NodeOptions) {
    const { node, group, log, ring, clusterState } = options, driver = new LogDriver(log, nowMs);
    this.#options = options;
    this.tables = options.tables;
    this.#swaps = new DatabaseSwaps(options);
    this.#applier = new Applier(options.store, options.loader, this.#swaps);
    this.#packing = new RowPacking(options);
    this.#clients = new ClientAccess(options);
    const catalog = this.#catalog = new Catalog({
      ...options,
      // The log's earlier changes are no news.
      onVersionChanged: (line) => this.#clients.isReady && options.serverLog("info", line),
    });
    const heartbeats = this.#heartbeats = new Heartbeats(options, () => this.member);
    const member = this.member = new GroupMember({
      node,
      group,
      members: heartbeats.members,
      log: driver,
      state: this,
      mayClaim: () => this.format.mayJoin(),
      lackedFileCount: () => clusterState.lackedFileCount,
      randomId: () => crypto.getRandomValues(new BigUint64Array(1))[0]!,
    });
    driver.attach(member);
    const batcher = new Batcher(ring, options.parts, options.recordBytesMax);
    const sender = this.#sender = new BatchSender({
      ...options,
      member,
      batcher,
      takeUrgent: () => this.#takeCatalogChanges(),
      expiryHoldMs: () => this.slots.expiryHoldMs,
      pollReplicas: () => clusterState.isEverywhereWanted && heartbeats.pollIfWanted(nowMs()),
    });
    const slots = this.slots = new SlotManager({
      ...options,
      slotRoutes: clusterState.slots,
      batcher,
      isPrimary: () => member.role === "primary",
      log: (record) => sender.append({ kind: BATCH_SLOTS, text: JSON.stringify(record) }),
      send: () => sender.send(),
      isPacking: () => this.#packing.delaysImport(),
      refusalToSend: (peer) => this.format.refusalToSend(peer),
      catalog: () => catalog.contents,
      catalogVersion: () => this.#catalogVersion ?? -1,
      installCatalog: (update) => this.#installCatalog(update),
    });
    this.#age = new LogAge(new SnapshotAge(ring, options.settings, options.clock));
    options.loader.onFlush = () => ring.noteFlush();
    this.#compactor = new LogCompactor({
      ...options,
      age: this.#age,
      member,
      sender,
      heartbeats,
      slots,
      catalog,
      onShortage: () => this.#health.check(nowMs()),
    });
    const parts = { ...options, member, sender, heartbeats, batcher, clients: this.#clients };
    this.#health = new NodeHealth({
      ...parts,
      compactor: this.#compactor,
      publish: () => this.#publish(),
    });
    this.switchOver = new SwitchOver({ ...parts, announce: () => this.#beat() });
    this.format = new FormatGuard({
      ...parts,
      isPrimary: () => member.role === "primary",
      install: (formatLevel) => this.#installCatalog({ users: [], scripts: [], formatLevel }),
      flush: () => sender.flush(),
    });
    this.#userCopy = new UserCopy({
      ...parts,
      slots,
      install: (update) => this.#installCatalog(update),
    });
    this.backups = new BackupSource({ group, store: options.store, slots, sender, catalog });
  }

  /** Whether this thread has a mandate to renew. */
  get mustNotBlock(): boolean {
    return this.member.role === "primary" && !this.#hasEnded;
  }

  /** Whether other nodes may be forwarding commands to this one. */
  get mayGetCommands(): boolean {
    const isOther = ({ node }: Heartbeat): boolean => node !== this.#options.node;
    return this.member.role === "primary" && this.#heartbeats.knownNodes.some(isOther);
  }

  /** Runs until `leave()`. */
  start(): void {
    this.#startedAtMs = nowMs();
    this.#clients.rejectWrites();
    this.member.start(null, nowMs());
    this.#timers.push(
      setInterval(() => this.#tick(), NODE_TICK_MS),
      setInterval(() => {
        this.#heartbeats.unechoedBeats++;
        this.#beat();
      }, HEARTBEAT_MS),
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
    this.#heartbeats.condition = "gone";
    this.#heartbeats.beat(nowMs());
    return this.member.role !== "primary";
  }

  /** Saves a snapshot and trims the log. Returns an error message, or null. */
  snapshot(): Promise<string | null> {
    return this.#compactor.compact();
  }

  /** Returns the bytes that JetStream has for further files of tables. Throws on failure. */
  roomForTables(): Promise<number> {
    return this.#compactor.roomForTables();
  }

  /** Deletes files of tables once no failover can bring back their manifests. Returns an error, or null. */
  async removeTableFile(id: string): Promise<string | null> {
    if (this.member.role !== "primary" || !await this.#sender.flush()) return NOT_PRIMARY;
    await this.tables.remove(id);
    return null;
  }

  /** Continues with this node's data, at an operator's request. Returns an error, or null. */
  async recover(): Promise<string | null> {
    const { member } = this, { serverLog } = this.#options, obstacle = member.obstacle(nowMs());
    if (member.isLogFull(nowMs()) || member.role === "primary" && this.#compactor.shortage) {
      serverLog(
        "warning",
        "deleting the replication log and its snapshots on request, to free space",
      );
      await this.#compactor.discardStorage();
      return null;
    }
    if (obstacle === null) return "this node is not waiting for an operator";
    const hasPrimary = this.#heartbeats.peers(nowMs()).some(({ role }) => role === "primary");
    if (obstacle.kind === "gap" && hasPrimary) return "the primary has all data, and will send it";
    serverLog(
      "warning",
      `continuing with this node's data at record ${member.last.sequence} on request`,
    );
    member.force();
    return null;
  }

  /** Returns the users that commands have changed, or null if this node is not the primary. */
  changedUsers(): CatalogUpdate | null {
    if (this.member.role !== "primary") return null;
    const { users, passwordRecord } = this.#catalog.contents;
    return { users, passwordRecord, scripts: [] };
  }

  /** Receives the slot table of any group's primary. */
  onSlotTable(group: number, entries: readonly SlotTableEntry[]): void {
    if (group === this.#options.group) return;
    this.slots.onSlotTable(group, entries);
    this.#userCopy.onSlotTable(group);
    this.#publish();
  }

  /** Receives the heartbeat of any node, including this one. */
  onHeartbeat(heartbeat: Heartbeat, group = this.#options.group): void {
    const { node, role, maxmemoryBytes } = heartbeat;
    if (!this.format.accepts(heartbeat)) return;
    if (node === this.#options.node) this.#userCopy.onEcho(nowMs());
    if (this.#heartbeats.onHeartbeat(heartbeat, group, nowMs())) {
      // A node that has just started needs the slot tables before it can direct clients.
      this.#slotsAnnouncedAtMs = -Infinity;
      this.#publish();
    }
    if (group !== this.#options.group || node === this.#options.node || this.#hasEnded) return;
    this.switchOver.onHeartbeat(heartbeat);
    if (role === "primary" && this.member.role !== "primary" && maxmemoryBytes !== undefined) {
      this.#health.compareMemory(maxmemoryBytes);
    }
  }

  // ---- StateActions -----------------------------------------------------------------------------

  apply(sequence: number, batch: Batch): void {
    this.#reloadIfDirty();
    if (!this.#isClean) return;
    const { clusterState, onBroken } = this.#options;
    if (batch.kind === BATCH_SLOTS) this.#applySlots(decodeText(batch));
    else if (batch.kind === BATCH_CATALOG) {
      this.#catalog.applyRecord(decodeText(batch));
      this.format.checkLevel();
    } else {
      const error = this.#applier.apply(batch);
      // Skipping a change would make this node diverge for good.
      if (error !== null) return onBroken(`cannot apply a record of the replication log: ${error}`);
      this.#age.addBatch(sequence, batch.end - batch.start, batch.groups, batch.clockMs);
    }
    this.#health.committedAtMs = nowMs();
    clusterState.expiryBoundMs = fromWallMs(batch.oldestMs);
    this.#expireIfBehind();
    this.#packing.keepUp(batch.bytes.length);
    if (!this.#clients.isServing) this.#compactStore(BATCH_COMPACTION_MS);
    // Deferred, so that progress is reported once the member has finished with this batch.
    if (this.#heartbeats.isPolled) queueMicrotask(() => this.#heartbeats.report());
  }

  accept(sequence: number): void {
    const { ring, clusterState, settings } = this.#options;
    this.#sender.commit((batch, record) => {
      if (record?.kind === BATCH_SLOTS) this.#applySlots(record.text);
      this.#compactor.addBatch(batch?.bytes.length ?? record?.text.length ?? 0);
      if (batch === null) return;
      this.#age.addBatch(sequence, batch.bytes.length - BATCH_HEADER_BYTES, batch.groups);
      if (batch.cursor === null) return;
      ring.setSynced(batch.cursor);
      this.#heartbeats.accept(batch.cursor);
    });
    this.#health.committedAtMs = nowMs();
    clusterState.mandateEndsAtMs = this.member.mandateEndsAtMs;
    if (!settings.isHeld) {
      clusterState.expiryBoundMs = Math.min(this.#sender.mandateClockMs, this.slots.expiryHoldMs);
    }
    clusterState.notifyProgress();
    this.#onResigned?.();
    // The member has to finish with this batch before it takes the next.
    queueMicrotask(() => {
      this.#heartbeats.pollIfWanted(nowMs());
      this.#sender.resume();
    });
  }

  becomePrimary(isRenewed: boolean): void {
    const { ring, store, settings, clusterState, clock, serverLog, onPrimary } = this.#options;
    const catalog = this.#catalog;
    if (isRenewed) this.#sender.reset();
    this.#isClean = false;
    this.#catalogVersion = null;
    // Other groups take their level from the slots that they get.
    const isFirstPrimary = this.#options.group === 1 && this.member.last.epoch.number === 1;
    this.format.becomePrimary(isFirstPrimary && !this.#isFromBackup);
    this.#health.committedAtMs = nowMs();
    // A key that the previous primary reported as expired must not reappear.
    const raisedMs = clock.raise(fromWallMs(this.member.clockMs));
    if (raisedMs > CLOCK_SKEW_WARNING_MS) {
      const skewS = (raisedMs / 1000).toFixed(1);
      serverLog("warning", `the previous primary's clock was ${skewS} s ahead: keys expire by it`);
    }
    this.#heartbeats.becomePrimary();
    clusterState.mandateEndsAtMs = this.member.mandateEndsAtMs;
    clusterState.role = states.NODE_PRIMARY;
    this.#packing.catchUp(PROMOTION_COMPACTION_MS);
    this.#compactStore(PROMOTION_COMPACTION_MS);
    store.account.isAsLoaded = true;
    // After the role, so that a concurrent CONFIG SET maxmemory is applied here or by its worker.
    store.account.limitBytes = settings.maxmemoryBytes;
    ring.setWorking();
    onPrimary(true);
    // The member has to finish with its claim before it takes a batch.
    queueMicrotask(() => {
      for (const record of isRenewed ? catalog.encode(catalog.contents) : []) {
        void this.#sender.append(record);
      }
      this.slots.becomePrimary();
      this.#compactor.becomePrimary();
      this.#sender.resume();
      this.#beat();
    });
  }

  stepDown(): boolean {
    const { clusterState, store, onPrimary } = this.#options;
    // Pause clients first, because a read that starts now might see uncommitted changes.
    this.#clients.pause();
    this.#publish();
    this.#clients.rejectWrites();
    // The next primary's clock may be behind this one's.
    clusterState.expiryBoundMs = 0;
    onPrimary(false);
    this.slots.stepDown();
    if (this.#heartbeats.handover?.clockMs !== undefined) this.#dropEmptyRecords();
    // Transient keys are never logged. If they stayed, they could reappear after another primary
    // has overwritten them.
    const hasUncommitted = this.#sender.stepDown() || store.ruleState.hasTransientKeys;
    if (!hasUncommitted) this.follow();
    return hasUncommitted;
  }

  follow(): void {
    const { store, clusterState } = this.#options;
    this.#sender.dropInFlight();
    this.#isClean = true;
    store.account.limitBytes = REPLICA_LIMIT_BYTES;
    clusterState.role = states.NODE_REPLICA;
  }

  load(renewal: Renewal | null): void {
    void this.#load(renewal);
  }

  save(): void {
    const { node, snapshots, serverLog } = this.#options,
      id = `renewal-${node}-${Math.floor(nowMs())}`;
    const position = { records: null, coveredBy: 0, slots: this.slots.entries };
    serverLog(
      "warning",
      "the replication log has lost records: rebuilding it from this node's data",
    );
    snapshots.save(id, () => Promise.resolve(position)).then(
      () => this.member.saved(id, nowMs()),
      ({ message }) => {
        serverLog("warning", `cannot save the snapshot from which the log restarts: ${message}`);
        this.member.saved(null, nowMs());
      },
    );
  }

  // ---- the store --------------------------------------------------------------------------------

  async #load(renewal: Renewal | null): Promise<void> {
    const { clusterState, store, serverLog } = this.#options;
    this.#clients.pause();
    this.#isClean = false;
    clusterState.role = states.NODE_LOADING;
    clusterState.expiryBoundMs = 0;
    if (this.#loadCount++ > 0) {
      if (this.#loadedSequence === null) {
        serverLog("warning", "this node cannot follow the log: reloading");
      }
      await sleep(RELOAD_MS);
    }
    for (; !this.#hasEnded; await sleep(RELOAD_MS)) {
      this.#sender.reset();
      this.#applier.reset();
      this.slots.load(null);
      // The log has the level again after each snapshot, and this node's may be uncommitted.
      this.#catalog.apply({ users: [], scripts: [], formatLevel: FIRST_FORMAT_LEVEL });
      this.#packing.stop();
      store.ruleState.hasTransientKeys = false;
      store.account.limitBytes = REPLICA_LIMIT_BYTES;
      const state = await loadInitialState(this.#options, renewal).catch((error) => {
        if (error instanceof SnapshotCorrupt) this.#heartbeats.needsSnapshotAfter = error.sequence;
        // The renewal's snapshot may have been superseded by a later one.
        renewal = null;
        this.#health.loadError = `cannot load the shard group's data: ${error.message}`;
        return null;
      });
      if (state !== null) return this.#loaded(state);
    }
  }

  #loaded({ records, coveredBy, slots, seed }: InitialState): void {
    const position = records?.at(-1)?.sequence ?? null;
    const isRepeated = position !== null && position === this.#loadedSequence;
    if (isRepeated) this.#heartbeats.needsSnapshotAfter = position;
    this.#health.loadError = isRepeated
      ? "the replication log does not continue the snapshot"
      : null;
    this.#loadedSequence = position;
    this.#swaps.publish();
    this.slots.load(slots ?? seed?.slots ?? null);
    this.#isFromBackup = seed?.catalog !== undefined;
    if (seed?.catalog !== undefined) this.#catalog.apply(seed.catalog);
    this.format.checkLevel();
    this.#isClean = seed === undefined;
    this.member.loaded(records, coveredBy, nowMs(), seed?.snapshot);
  }

  /**
   * Deletes expired keys if the workers do not keep up, because the log is replayed faster than it
   * was written. They delete none before the node serves clients.
   */
  #expireIfBehind(): void {
    const { store, settings, clusterState: { expiryBoundMs } } = this.#options;
    // Until a snapshot is consistent, a later record may add to a collection that looks empty.
    if (this.member.role === "loading") return;
    if (
      this.#clients.isServing && store.account.usedBytes <= settings.maxmemoryBytes * BEHIND_RATIO
    ) return;
    if (store.shards.some((shard) => store.isDue(shard, expiryBoundMs))) {
      store.compactor.reclaim(expiryBoundMs);
    }
  }

  /**
   * Frees pages while `maxmemory` is exceeded. Replay has no limit, so the slots of evicted keys
   * stay scattered, and a new primary would evict further keys to make up for them.
   */
  #compactStore(durationMs: number): void {
    const { store, locks, settings } = this.#options, endMs = nowMs() + durationMs;
    let { shards } = store;
    while (
      shards.length > 0 && store.account.usedBytes > settings.maxmemoryBytes && nowMs() < endMs
    ) {
      shards = shards.filter((shard) =>
        locks.tryRun([shard], "write", () => store.compactor.compactBriefly(shard))?.result ?? true
      );
    }
  }

  #applySlots(text: string): void {
    this.slots.apply(JSON.parse(text));
    this.#slotsAnnouncedAtMs = -Infinity;
    if (this.#clients.isReady) queueMicrotask(() => this.#beat());
  }

  #installCatalog(update: CatalogUpdate): void {
    this.#catalog.install(update);
    this.#catalogVersion = null;
  }

  #takeCatalogChanges(): ControlRecord[] {
    const { catalogVersion } = this.#options.clusterState;
    if (catalogVersion === this.#catalogVersion) return [];
    this.#catalogVersion = catalogVersion;
    return this.#catalog.takeChanges();
  }

  /**
   * Empties the ring if it holds only the empty records that replies append to wait for a commit.
   * They would cause a needless reload after a switch-over.
   */
  #dropEmptyRecords(): void {
    const { ring } = this.#options, { tail } = ring;
    for (let cursor = ring.head; cursor !== tail; cursor = (cursor + 1) | 0) {
      if (ring.recordAt(cursor) !== 0) return;
    }
    ring.consume(tail);
    ring.setSynced(tail);
  }

  /**
   * Forces a reload if a replica's ring has records. They come from a command that started before
   * the node stepped down, and changed the store afterwards.
   */
  #reloadIfDirty(): void {
    if (this.#isClean && !this.#options.ring.isEmpty) {
      this.#isClean = false;
      this.member.invalidate();
    }
  }

  // ---- timers -----------------------------------------------------------------------------------

  #tick(): void {
    if (this.#hasEnded) return;
    const { clusterState, store } = this.#options, { member } = this;
    clusterState.showClock(nowMs());
    this.#reloadIfDirty();
    // Undo a CONFIG SET maxmemory that ran while the node stepped down.
    if (this.#isClean) store.account.limitBytes = REPLICA_LIMIT_BYTES;
    member.tick(nowMs());
    this.#sender.resume();
    this.backups.tick();
    this.#health.check(nowMs());
    // Clients are looking for the primary, so a new role is announced immediately.
    const isNew = member.role !== this.#announcedRole ||
      this.#health.condition(nowMs()) !== this.#announcedCondition;
    if (isNew) this.#beat();
    if (member.role === "loading") {
      this.#userCopy.invalidate();
      return this.#clients.pause();
    }
    if (member.role === "primary") this.#compactor.tick();
    else if (!this.#isClean || !member.isCaughtUp || !this.#mayHaveAllData()) return;
    if (!this.format.mayJoin()) return;
    this.#loadedSequence = this.#health.loadError = this.#heartbeats.needsSnapshotAfter = null;
    if (this.#userCopy.isDue(nowMs())) {
      this.#clients.pause();
      return void this.#userCopy.copy(nowMs());
    }
    if (!this.#clients.isReady) this.#options.onUsersLoaded(this.#catalog.overriddenUsers);
    this.#clients.serve(() => this.#beat());
    this.slots.tick();
    this.#packing.tick();
  }

  /**
   * Returns false if this replica is empty and another node may have data. It must not serve while
   * that node is about to rebuild the log.
   */
  #mayHaveAllData(): boolean {
    if (this.member.last.sequence > 0) return true;
    // The other nodes' heartbeats need time to arrive.
    return nowMs() - this.#startedAtMs >= SUSPECT_MS &&
      this.#heartbeats.members.current.every(({ last }) => last.sequence === 0);
  }

  #publish(): void {
    // The workers must not learn of another group while this node's users may be outdated.
    if (this.#userCopy.isDue(nowMs())) this.#clients.pause();
    const { isDown } = this.#health;
    const problem = this.#health.problem ?? this.#options.clusterState.fileProblem;
    const durability = this.#options.durability();
    const status = { loads: this.#loadCount - 1, problem, isDown, ...durability && { durability } };
    this.#heartbeats.publish(this.slots.slotsByGroup, status, nowMs());
  }

  #beat(): void {
    if (this.#hasEnded) return;
    const { name, serverLog, announceSlots } = this.#options, { role, last, isAhead } = this.member;
    if (!isAhead && nowMs() - this.#health.committedAtMs < MANDATE_MS) {
      this.#heartbeats.prune(nowMs());
    }
    this.#announcedCondition = this.#heartbeats.condition = this.#health.condition(nowMs());
    this.#heartbeats.beat(nowMs());
    this.#publish();
    if (role !== this.#announcedRole) {
      this.#announcedRole = role;
      serverLog("info", `cluster ${name}: this node is ${role}, epoch ${last.epoch.number}`);
    }
    if (role !== "primary" || nowMs() - this.#slotsAnnouncedAtMs < ANNOUNCE_SLOTS_MS) return;
    this.#slotsAnnouncedAtMs = nowMs();
    announceSlots(this.slots.entries);
  }
}
