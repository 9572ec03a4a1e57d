// In-process cluster nodes. Their stores, rings and engines are real, but logs are arrays and
// messages are calls.
import { splitLengthPrefixed } from "../../../src/bytes/length_prefixed.ts";
import { TrackingInvalidator } from "../../../src/cluster/replication/tracking_invalidator.ts";
import {
  type LogInfo,
  type LogReader,
  REFUSED,
  type ReplicationLog,
  UNKNOWN,
} from "../../../src/cluster/replication/replication_log.ts";
import type { MigrationRequest } from "../../../src/cluster/migration/migration_messages.ts";
import { SLOT_OWNED } from "../../../src/cluster/migration/slot_table.ts";
import type { Heartbeat } from "../../../src/cluster/replication/membership.ts";
import { Node } from "../../../src/cluster/node.ts";
import { BlockedKeyNotifier } from "../../../src/cluster/replication/blocked_key_notifier.ts";
import { EffectRecorder } from "../../../src/persistence/effect_recorder.ts";
import { ReplicaLoader } from "../../../src/persistence/replica_loader.ts";
import { StoreParts } from "../../../src/persistence/ring_parts.ts";
import { writeSnapshot } from "../../../src/persistence/snapshot_writer.ts";
import { slotMask, type SlotRange } from "../../../src/bytes/slots.ts";
import { SharedVersions } from "../../../src/process/shared_versions.ts";
import { ProcessState } from "../../../src/config/settings.ts";
import {
  createClusterMemory,
  SharedClusterState,
} from "../../../src/process/shared_cluster_state.ts";
import { LockQueue, slotOfRecord, Store } from "../../../src/store/store.ts";
import { createRingMemory, Ring } from "../../../src/wal/ring.ts";
import { ByteQueue } from "../clients/byte_queue.ts";
import { ReplyParser } from "../clients/reply_parser.ts";
import { encodeCommand, plain } from "../clients/resp_client.ts";
import { until } from "../polling.ts";
import { EnginePath } from "./engine_path.ts";
import { connectNode, LocalPubSub } from "./node_pair.ts";
import { indexReplicatedChanges } from "../../../src/search/replica_indexer.ts";
import { SimulatedDisk } from "../faults/simulated_disk.ts";
import { StoppedClock } from "../stopped_clock.ts";

const RING_BYTES = 2 ** 20;
const RECORD_BYTES_MAX = 100_000;
const KEY_BYTES_MAX = 1024;

/** A log that loses nothing. */
class ListLog implements ReplicationLog {
  readonly fullReason = "";
  readonly #records: Uint8Array[] = [];
  #grown: (() => void)[] = [];

  constructor(readonly cluster: LocalCluster) {}

  async append(expected: number, bytes: Uint8Array): Promise<number> {
    await new Promise((resolve) => setTimeout(resolve, 0));
    if (this.cluster.isLogDown) return UNKNOWN;
    if (expected !== this.#records.length) return REFUSED;
    this.#records.push(bytes.slice());
    for (const tell of this.#grown.splice(0)) tell();
    return this.#records.length;
  }

  inspect(sequence: number): Promise<LogInfo> {
    const last = this.#records.length, record = this.#records[(sequence || 1) - 1] ?? null;
    return Promise.resolve({ first: last === 0 ? 0 : 1, last, record });
  }

  read(from: number): LogReader {
    let next = Math.max(1, from), hasStopped = false;
    return {
      next: async () => {
        while (!hasStopped && next > this.#records.length) {
          await new Promise<void>((resolve) => this.#grown.push(resolve));
        }
        return hasStopped ? null : { sequence: next, bytes: this.#records[next++ - 1]! };
      },
      stop: () => {
        hasStopped = true;
        for (const tell of this.#grown.splice(0)) tell();
      },
    };
  }

  trim(): Promise<void> {
    return Promise.resolve();
  }
}

export class LocalCluster implements AsyncDisposable {
  readonly nodes: LocalNode[] = [];
  /** The system clock of all nodes. */
  readonly clock: StoppedClock = new StoppedClock();
  readonly #logs = new Map<number, ListLog>();
  /** Called before each request between groups. It may delay the request. */
  beforeRequest: (request: MigrationRequest) => Promise<void> | void = () => {};
  /** Returns the heartbeat as its receiver gets it, or null to lose it. */
  carry: (heartbeat: Heartbeat) => Heartbeat | null = (heartbeat) => heartbeat;
  /** Called when a node would exit. */
  onBroken: (why: string) => void = (why) => {
    throw new Error(why);
  };
  /** Appends time out while this is set. */
  isLogDown = false;
  /** Holds the scans of migrations. */
  readonly disk = new SimulatedDisk();

  /** Carries commands between the groups; null if they forward none and have no search indexes. */
  readonly pubSub: LocalPubSub | null;

  /** With `isConnected`, each group may have only one node. */
  constructor({ isConnected = false } = {}) {
    this.pubSub = isConnected ? new LocalPubSub() : null;
  }

  add(group: number, ...flags: readonly string[]): LocalNode {
    const log = this.#logs.get(group) ?? new ListLog(this);
    this.#logs.set(group, log);
    const node = new LocalNode(this, group, log, this.nodes.length, flags);
    this.nodes.push(node);
    node.node.start();
    return node;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const { node } of this.nodes) await node.leave(0);
  }
}

export class LocalNode {
  readonly node: Node;
  readonly path: EnginePath;
  readonly store: Store;
  readonly clusterState: SharedClusterState;
  /** What the node has written to the server log. */
  readonly logLines: string[] = [];
  readonly #ring = new Ring(createRingMemory(RING_BYTES));
  isReady = false;

  constructor(
    readonly cluster: LocalCluster,
    readonly group: number,
    log: ListLog,
    index: number,
    flags: readonly string[],
  ) {
    const ring = this.#ring;
    const clusterState = this.clusterState = new SharedClusterState(createClusterMemory(), ring);
    const record = (store: Store) =>
      Object.assign(new EffectRecorder(store, ring), { changedKeys: clusterState.uncommittedKeys });
    this.path = new EnginePath(record, flags, {
      cluster: clusterState,
      hasIndexMemory: cluster.pubSub !== null,
      clock: cluster.clock,
    });
    const store = this.store = new Store(this.path.memory);
    const { settings } = this.path.engine.services,
      { clock } = this.path.engine,
      { disk } = cluster;
    const others = () => cluster.nodes.filter(({ node }) => node !== this.node);
    const loader = new ReplicaLoader(store, KEY_BYTES_MAX), { waits } = this.path.engine;
    const { messages } = this.path.engine.services;
    store.listeners.add(new BlockedKeyNotifier(store, waits));
    store.listeners.add(
      new TrackingInvalidator({
        hasTrackingClients: () => messages.trackerCount > 0,
        send: (keys) => {
          if (keys.length === 0) messages.tracking.replaced();
          for (const key of splitLengthPrefixed(keys, 0, keys.length)) {
            messages.tracking.changedElsewhere(key);
          }
          return Promise.resolve(true);
        },
      }),
    );
    if (cluster.pubSub !== null) {
      indexReplicatedChanges(store, this.path.searches.memory!.memory);
      connectNode(this.path, group, cluster.pubSub, `n${index}`);
    }
    let files = 0;
    const { users } = this.path.engine.services;
    const locks = new LockQueue(store);
    this.node = new Node({
      node: `n${index}`,
      id: `${index}`,
      address: `10.0.0.1:${7001 + index}`,
      http: null,
      ports: { plain: `10.0.0.1:${7001 + index}` },
      name: "test",
      group,
      log,
      recordBytesMax: RECORD_BYTES_MAX,
      ring,
      locks,
      parts: new StoreParts(store, locks),
      store,
      settings,
      workerCount: 1,
      clock,
      clusterState,
      loader,
      effects: new EffectRecorder(store, ring),
      snapshots: {
        latest: () => Promise.resolve(null),
        cleanUp: () => Promise.resolve(),
        deleteAll: () => Promise.resolve(),
        load: () => Promise.resolve(null),
        seed: () => Promise.resolve(null),
        save: () => Promise.reject(new Error("there is no place for snapshots")),
      },
      scan: (slots) => {
        const mask = slots && slotMask(slots);
        const { temporaryName } = writeSnapshot({
          disk,
          store,
          serverId: new Uint8Array(16),
          sequence: index * 1000 + ++files,
          table: settings.databaseTable(),
          pause: () => {},
          ...mask && { part: { has: (shard, ref) => mask[slotOfRecord(shard, ref)] !== 0 } },
        });
        const remove = () => disk.remove(temporaryName);
        return Promise.resolve({ file: disk.openToRead(temporaryName), remove });
      },
      ask: async (to, request) => {
        await cluster.beforeRequest(request);
        for (const { group, node } of cluster.nodes) {
          const answer = group === to ? await node.slots.answer(request) : null;
          if (answer !== null) return answer;
        }
        return null;
      },
      askToSwitch: async (_, request) => {
        const answers = cluster.nodes.map(({ node }) => node.switchOver.answer(request));
        return (await Promise.all(answers)).find((answer) => answer !== null) ?? null;
      },
      askForUsers: (from) => {
        const answers = cluster.nodes.map(({ group, node }) =>
          group === from ? node.changedUsers() : null
        );
        return Promise.resolve(answers.find((answer) => answer !== null) ?? null);
      },
      awaitWorkers: () => Promise.resolve(true),
      durability: () => null,
      evictFor: (bytes) => this.path.engine.makeRoom(bytes),
      announceSlots: (entries) => {
        for (const { node } of others()) node.onSlotTable(group, entries);
      },
      beat: (heartbeat) => {
        clusterState.slots.announceClock(0, 1, clock.nowMs());
        const carried = cluster.carry(heartbeat);
        if (carried !== null) {
          for (const { node } of cluster.nodes) node.onHeartbeat(carried, group);
        }
      },
      versions: new SharedVersions(this.path.engine.services.metrics.memory.versions.text),
      users: {
        password: "",
        read: () => users.text,
        change: (edit) => void users.load(edit(users.text)),
      },
      onUsersChanged: () => {},
      onUsersLoaded: () => {},
      onPrimary: () => {},
      usage: () =>
        Promise.resolve({
          logBytes: 0,
          logRecords: 0,
          logBytesMax: Infinity,
          freeBytes: Infinity,
          snapshotsFreeBytes: Infinity,
        }),
      tables: {
        list: () => Promise.resolve({ all: [], complete: [] }),
        upload: noTables,
        download: noTables,
        remove: noTables,
        removeRemains: () => Promise.resolve(),
      },
      offerTables: () => Promise.resolve(true),
      onReady: () => {
        settings.state = ProcessState.READY;
        this.isReady = true;
      },
      onBroken: (why) => cluster.onBroken(why),
      onIncompatible: (why) => cluster.onBroken(why),
      serverLog: (level, text) => void this.logLines.push(`${level}: ${text}`),
    });
  }

  /** Resolves once all of this node's writes are committed. */
  async committed(): Promise<void> {
    const { tail } = this.#ring;
    await until("the writes are committed", () => this.#ring.isSynced(tail));
  }

  /** Runs a command that may wait, and returns its reply in the form of `plain()`. */
  async ask(...args: string[]): Promise<unknown> {
    const queue = new ByteQueue(), encoder = new TextEncoder();
    const request = new TextDecoder().decode(encodeCommand(args));
    let reply = "";
    // A command that only waits for its code or its slot has not run yet.
    while (reply === "") reply = await this.path.lateReplies(request);
    queue.push(encoder.encode(reply));
    return plain(new ReplyParser(queue).next()!);
  }

  /** Moves slots to another group, and resolves once this node has deleted their keys. */
  async give(slots: readonly SlotRange[], { group }: LocalNode): Promise<void> {
    const error = await this.node.slots.offer(slots, group);
    if (error !== null) throw new Error(error);
    await until(
      "the slots have moved",
      () => this.node.slots.entries.every(({ state }) => state <= SLOT_OWNED),
    );
  }

  /** Replies to lines of text, which run at once. */
  run(...lines: string[]): string {
    return this.path.replies(lines.map((line) => `${line}\r\n`).join(""));
  }
}

function noTables(): Promise<never> {
  return Promise.reject(new Error("a local node stores no tables"));
}
