// The cluster thread, which replaces the WAL thread: connects to NATS and assembles the node.
import { createHash } from "node:crypto";
import type { NatsConnection } from "@nats-io/transport-node";
import type { SlotRange } from "../bytes/slots.ts";
import { Clock } from "../clock.ts";
import { type AnnouncedAddresses, announcedAddresses } from "../cluster/announced_address.ts";
import { BACKUP_MANIFEST, type BackupManifest } from "../cluster/migration/group_snapshots.ts";
import { ClusterBus } from "../cluster/nats/cluster_bus.ts";
import { connectNats, hostsOf, onReconnect } from "../cluster/nats/connection.ts";
import { DurabilityCheck } from "../cluster/nats/durability_check.ts";
import { messageOf, NatsErrorLog } from "../cluster/nats/error_log.ts";
import { GroupStreams } from "../cluster/nats/group_streams.ts";
import { openJetStream } from "../cluster/nats/jetstream_api.ts";
import { JetStreamSnapshots } from "../cluster/nats/jetstream_snapshots.ts";
import { MessageRelay } from "../cluster/nats/message_relay.ts";
import { rootOf } from "../cluster/nats/subjects.ts";
import { TableChunks } from "../cluster/nats/table_chunks.ts";
import { createTransferRunner } from "../cluster/nats/transfer_connection.ts";
import { Node } from "../cluster/node.ts";
import type { NodeOptions } from "../cluster/node_options.ts";
import { answerRequest } from "../cluster/node_requests.ts";
import { BlockedKeyNotifier } from "../cluster/replication/blocked_key_notifier.ts";
import { TableMoves } from "../cluster/table_moves.ts";
import { SequentialFile } from "../runtime/sequential_file.ts";
import { adoptTableFiles } from "../startup/cluster_directory.ts";
import { runSlice } from "../runtime/pacing.ts";
import { sleep } from "../runtime/sleep.ts";
import { TrackingInvalidator } from "../cluster/replication/tracking_invalidator.ts";
import type { AccessMessage, WalkAnswer, WalkMessage } from "./cluster_snapshot_thread.ts";
import type { Config } from "../config/config.ts";
import { clockKindOf } from "../config/eviction_policies.ts";
import { Settings } from "../config/settings.ts";
import { NODE_DELIVERY_MS } from "../limits.ts";
import { createTrackerCheck, type MessagesMemory } from "../pubsub/messages_memory.ts";
import { restoreAccess } from "../persistence/access_file.ts";
import { ACCESS_INTERVAL_MS_MIN, createAccessSaver } from "../persistence/access_saver.ts";
import { EffectRecorder } from "../persistence/effect_recorder.ts";
import type { EntryLoader } from "../persistence/entry_loader.ts";
import { ReplicaLoader } from "../persistence/replica_loader.ts";
import { StoreParts } from "../persistence/ring_parts.ts";
import { hostAndPort, SharedClusterState } from "../process/shared_cluster_state.ts";
import type { WorkerScope } from "../process/worker_scope.ts";
import { NODE_TOPIC, NodeInboxes } from "../process/node_inboxes.ts";
import { hasFilesForThread } from "../process/open_files.ts";
import { captureConsole } from "../process/logger.ts";
import { errorEventText, reportFailures } from "../process/thread_failure.ts";
import type {
  LogThreadStart,
  MessageFromLog,
  MessageToSnapshotThread,
} from "../process/wal_messages.ts";
import { indexReplicatedChanges } from "../search/replica_indexer.ts";
import { forbidBlocking, LockQueue, setCounting, Store, type StoreMemory } from "../store/store.ts";
import { SharedVersions } from "../process/shared_versions.ts";
import { unusedPasswordWarning } from "../acl/configured_password.ts";
import { SharedUsers } from "../acl/shared_users.ts";
import { DirectoryDisk, logBytesOf } from "../wal/disk/disk.ts";
import { REQUEST_STOP } from "../wal/wal_state.ts";
import { recover } from "../wal/recovery/recovery.ts";
import { Ring } from "../wal/ring.ts";
import { bindLibc } from "../runtime/libc.ts";
import { ExpiringReplay } from "../persistence/expiring_replay.ts";

/** How long a stopping primary waits for its writes to be committed. */
const RESIGN_MS_MAX = 10_000;
/**
 * How long a stopping primary stays connected, to refuse the commands that other nodes have sent
 * before they heard of its end. Without a refusal, their writes would have an unknown outcome.
 */
const LINGER_MS = 500;

const scope = self as unknown as WorkerScope<MessageToSnapshotThread, MessageFromLog>;
// The C library is needed to wake the workers' event loops.
bindLibc();
const POLL_MS = 20;
const RESTORE_SLICE_MS = 20;
/** A node that uses less of `maxmemory` does not start a thread just to save its access data. */
const ACCESS_USED_FRACTION_MIN = 1 / 4;
/** `.ts` in the source tree, `.js` in the npm package. */
const EXTENSION = import.meta.url.slice(import.meta.url.lastIndexOf("."));
const NO_SERVER_ID = new Uint8Array(16);
/** As in Redis, a node ID is 40 hexadecimal digits. */
const NODE_ID_BYTES = 20;

const fail = (error: string, environment: boolean) =>
  scope.postMessage({ type: "failed", error, environment });
const serverLog = (level: "info" | "warning" | "error", text: string) =>
  scope.postMessage({ type: "log", level, text });
captureConsole((text) => serverLog("warning", text));
const errors = new NatsErrorLog((text) => serverLog("warning", text));
reportFailures((error) => fail(error, false), (error) => {
  // The NATS client removes its listeners from a socket that can still fail. Such an error is not
  // fatal, because the client reconnects anyway.
  const isSocketError = error instanceof Error &&
    ("syscall" in error || error.message.startsWith("received fatal alert"));
  if (isSocketError) errors.report("use the connection", error);
  return isSocketError;
});

let node: Node | null = null;

scope.onmessage = async ({ data }) => {
  const error = "the server is starting";
  if (data.type === "start") {
    const nats = await openNats(data.config);
    if (nats === null) return;
    const clusterState = new SharedClusterState(data.clusterMemory!);
    while (!clusterState.areUsersCanonical) await sleep(POLL_MS);
    node = startNode(data, clusterState, nats);
  } else if (data.type === "request") {
    const response = node === null ? { error } : await answerRequest(node, data.request);
    scope.postMessage({ type: "response", id: data.id, response });
  } else if (data.type === "snapshot") {
    const result = node === null ? error : await node.snapshot();
    scope.postMessage({ type: "snapshot", id: data.id, error: result });
  }
};

interface Nats extends AnnouncedAddresses {
  readonly connection: NatsConnection;
  readonly streams: GroupStreams;
  readonly durability: DurabilityCheck;
}

/**
 * Connects to NATS and opens the group's streams. Returns null after reporting a failure to the
 * main thread.
 */
async function openNats(config: Config): Promise<Nats | null> {
  let step = "cannot read --cluster-credentials";
  try {
    if (config.clusterCredentials !== null) Deno.readFileSync(config.clusterCredentials);
    step = `--cluster: cannot connect to NATS at ${hostsOf(config)}`;
    const info = (text: string) => serverLog("info", text), readFile = Deno.readFileSync;
    const connection = await connectNats({ config, errors, readFile, info });
    void connection.closed().then((error) => {
      if (error) fail(`the connection to NATS has failed permanently: ${messageOf(error)}`, true);
    });
    step = "cannot determine this node's address: set --cluster-announce";
    const addresses = await announcedAddresses(config, () => localHostTo(connection.getServer()));
    step = `--cluster: cannot use JetStream at ${hostsOf(config)}`;
    const transfer = createTransferRunner(connection, { config, errors, readFile, info });
    const jetStream = await openJetStream(connection, config.clusterDomain, errors, transfer);
    const streams = new GroupStreams(jetStream, config, serverLog);
    const copies = () => streams.copies();
    const durability = new DurabilityCheck({ connection, copies, serverLog }, await streams.open());
    durability.start();
    return { durability, connection, streams, ...addresses };
  } catch (error) {
    fail(`${step}: ${messageOf(error)}`, true);
    return null;
  }
}

/** Returns the address of the network interface through which this machine reaches the server. */
async function localHostTo(server: string): Promise<string> {
  const [hostname, port] = hostAndPort(server);
  using socket = await Deno.connect({ hostname, port: Number(port) });
  return socket.localAddr.hostname;
}

/** What the phases of `startNode()` share. */
interface NodeParts {
  /** Random, so that a restarted node is a new member of its group. */
  readonly id: string;
  readonly start: LogThreadStart;
  readonly clusterState: SharedClusterState;
  readonly nats: Nats;
  readonly bus: ClusterBus;
  readonly inboxes: NodeInboxes;
  readonly store: Store;
  readonly locks: LockQueue;
  readonly settings: Settings;
  readonly ring: Ring;
  readonly clock: Clock;
  readonly loader: ReplicaLoader;
}

function startNode(start: LogThreadStart, clusterState: SharedClusterState, nats: Nats): Node {
  const { config } = start;
  clusterState.redirectsWrites = config.clusterReplicaReply === "moved";
  const parts = openParts(start, clusterState, nats);
  const scratch = openScratchDirectory(`${config.dataDir}/cluster`);
  const writer = createSnapshotWriter(start, scratch.path);
  const access = keepAccessData(parts, writer, () => node.member.role === "loading");
  const node: Node = createNode(parts, openSnapshots(parts, scratch, writer, access));
  forbidBlocking(() => node.mustNotBlock);
  listenToMessages(parts, node);
  node.start();
  nats.streams.log.watch();
  stopOnRequest(parts.ring, node, nats.connection, () => {
    // The file is optional, and needs the shards that a script may hold.
    if (parts.store.longScripts.hasAny(config.workerCount)) return;
    if (access.isValid()) createAccessSaver(start, "stopping").save();
  });
  return node;
}

function openParts(start: LogThreadStart, clusterState: SharedClusterState, nats: Nats): NodeParts {
  const { clusterName, clusterGroup } = start.config;
  const memory = start.storeMemory as StoreMemory;
  const store = new Store(memory);
  const settings = new Settings(start.settingsMemory);
  const inboxes = createInboxes(start, nats.connection);
  return {
    id: crypto.getRandomValues(new Uint8Array(NODE_ID_BYTES)).toHex(),
    start,
    clusterState,
    nats,
    bus: new ClusterBus(nats.connection, clusterName, clusterGroup, errors),
    inboxes,
    store,
    locks: new LockQueue(store),
    settings,
    ring: new Ring(start.ringMemory),
    clock: new Clock(memory.clock),
    loader: createLoader(start, store, settings, inboxes),
  };
}

/** The keys' access data for eviction, which each node saves in a file of its own. */
interface AccessData {
  /** Returns false while the store has none, and so must not replace the file's. */
  isValid(): boolean;
  /** Reads the file into the loaded store. */
  restore(): Promise<void>;
}

/** Starts to save the access data periodically. */
function keepAccessData(
  { start, store, locks, settings, clock }: NodeParts,
  writer: SnapshotWriter,
  isLoading: () => boolean,
): AccessData {
  const { dataDir } = start.config;
  let isRestored = false;
  const isValid = (): boolean => isRestored && !isLoading();
  setInterval(() => {
    const isFilling = store.account.usedBytes >= settings.maxmemoryBytes * ACCESS_USED_FRACTION_MIN;
    if (isFilling && isValid()) writer.saveAccess(false);
  }, ACCESS_INTERVAL_MS_MIN);
  const restore = async (): Promise<void> => {
    const source = { store, settings, nowMs: () => clock.nowMs() };
    const restoring = restoreAccess(
      new DirectoryDisk(dataDir),
      source,
      (text) => serverLog("warning", text),
    );
    const restoreSlice = () => runSlice(restoring, RESTORE_SLICE_MS).done;
    while (!await locks.run(store.shards, "write", restoreSlice)) await sleep(0);
    isRestored = true;
  };
  return { isValid, restore };
}

type SnapshotOptions = Pick<NodeOptions, "snapshots" | "scan" | "onReady">;

/** Returns the node's means to write and load snapshots, whose temporary files are on `disk`. */
function openSnapshots(
  { start: { config }, nats: { streams }, store, settings, loader }: NodeParts,
  disk: DirectoryDisk,
  writer: SnapshotWriter,
  access: AccessData,
): SnapshotOptions {
  const { dataDir } = config;
  // Deleting a large file can take a second, during which this thread must keep committing.
  const removeFile = (fileName: string): Promise<void> =>
    Deno.remove(`${disk.path}/${fileName}`).catch((error) =>
      serverLog("warning", `cannot delete a temporary snapshot: ${messageOf(error)}`)
    );
  const snapshots = new JetStreamSnapshots({
    snapshotStore: streams.snapshots,
    disk,
    removeFile,
    loader,
    store,
    settings,
    walk: () => {
      if (access.isValid()) writer.saveAccess(true);
      return writer.walk(null);
    },
    loadDirectory: () => {
      const manifest = loadDirectory(config, store, loader);
      if (manifest !== null) adoptTableFiles(config);
      if (loader.table !== null) settings.setDatabaseTable(loader.table);
      return manifest;
    },
  });
  return {
    snapshots,
    scan: async (slots) => {
      const fileName = await writer.walk(slots);
      const file = disk.openToRead(fileName);
      const remove = () => {
        file.close();
        void removeFile(fileName);
      };
      return { file, remove };
    },
    onReady: async () => {
      if (!snapshots.hasSeeded && logBytesOf(dataDir) > 0) {
        serverLog("warning", `the WAL in ${dataDir} is ignored: the shard group has its own data`);
      }
      await access.restore();
      scope.postMessage({ type: "loaded", serverId: NO_SERVER_ID });
    },
  };
}

function createNode(parts: NodeParts, snapshotOptions: SnapshotOptions): Node {
  const { id, start, clusterState, nats, bus, inboxes } = parts;
  const { store, locks, settings, ring, clock, loader } = parts;
  const { config } = start;
  const { clusterName: name, clusterGroup: group } = config;
  const { streams, address, http } = nats;
  const tableMoves = new TableMoves(store, inboxes);
  return new Node({
    node: id,
    id: createHash("sha1").update(`${name} ${group} ${address}`).digest("hex"),
    address,
    http,
    ports: nats.ports,
    name,
    group,
    store,
    ring,
    locks,
    parts: new StoreParts(store, locks),
    effects: new EffectRecorder(store, ring),
    loader,
    settings,
    workerCount: config.workerCount,
    clock,
    clusterState,
    versions: new SharedVersions(start.versionsMemory!),
    ...userOptions(parts),
    evictFor: (bytes) => {
      const message = new Uint8Array(new Float64Array([bytes]).buffer);
      void inboxes.send(0, NODE_TOPIC.room, message, NODE_DELIVERY_MS);
    },
    log: streams.log,
    recordBytesMax: streams.recordBytesMax,
    ...snapshotOptions,
    tables: new TableChunks({
      group,
      placeOf: (owner) => streams.tablePlaceOf(owner),
      open: (path, mode) => new SequentialFile(path, mode),
    }),
    offerTables: (slots, to) => tableMoves.offer(slots, to),
    usage: () => streams.usage(),
    ask: (to, request) => bus.request(to, request),
    askToSwitch: (to, request, timeoutMs) => bus.askToSwitch(to, request, timeoutMs),
    askForUsers: (from) => bus.askForUsers(from),
    awaitWorkers: (timeoutMs) => clusterState.awaitWorkers(config.workerCount, timeoutMs),
    durability: () => nats.durability.result,
    announceSlots: (entries) => bus.announceSlots(entries),
    beat: (heartbeat) => bus.sendHeartbeat(heartbeat),
    onPrimary: (isPrimary) => bus.setPrimary(isPrimary),
    onBroken: (why) => fail(why, false),
    onIncompatible: (why) => fail(why, true),
    serverLog,
  });
}

/** Connects the node to the ACL users that the workers share. */
function userOptions(
  { start, inboxes }: NodeParts,
): Pick<NodeOptions, "users" | "onUsersChanged" | "onUsersLoaded"> {
  const { config } = start;
  const users = new SharedUsers(start.usersMemory!);
  const notifyUsersChanged = (disconnects: boolean) => {
    for (let worker = 0; worker < config.workerCount; worker++) {
      const message = Uint8Array.of(disconnects ? 1 : 0);
      void inboxes.send(worker, NODE_TOPIC.usersChanged, message, RESIGN_MS_MAX);
    }
  };
  return {
    users: {
      password: config.requirepass,
      read: () => users.read().text,
      change: (edit) => void users.change(edit),
    },
    onUsersChanged: () => notifyUsersChanged(false),
    onUsersLoaded: (names) => {
      if (names.length === 0) return;
      serverLog(
        "info",
        `the shard group's runtime changes override these users: ${names.join(", ")}`,
      );
      const unused = unusedPasswordWarning(users.read().text, config.requirepass);
      if (unused !== null) serverLog("warning", unused);
      // The connected clients were authenticated against the configured users, which have now been
      // overridden.
      notifyUsersChanged(true);
    },
  };
}

/** Passes the messages of other nodes and of this node's workers to their receivers. */
function listenToMessages({ id, start, nats, bus, inboxes }: NodeParts, node: Node): void {
  const { clusterName: name, clusterGroup: group } = start.config;
  const { connection, streams: { recordBytesMax } } = nats;
  bus.listen({
    onHeartbeat: (heartbeat, from) => node.onHeartbeat(heartbeat, from),
    onSlotTable: (from, entries) => node.onSlotTable(from, entries),
    onRequest: (request) => node.slots.answer(request),
    onSwitchRequest: (request) => node.switchOver.answer(request),
    onUsersRequest: () => node.changedUsers(),
  });
  const relay = new MessageRelay({
    pubSub: bus,
    root: rootOf(name),
    node: id,
    group,
    chunkBytesMax: recordBytesMax,
    inboxes,
    // Once a replica may have taken over, both nodes would run a forwarded command.
    isPrimary: () => node.member.role === "primary" && !node.member.isYielding,
  });
  void onReconnect(connection, () => relay.noteReconnect());
  void inboxes.reader.run();
}

function stopOnRequest(
  ring: Ring,
  node: Node,
  connection: NatsConnection,
  beforeEnd: () => void,
): void {
  const timer = setInterval(async () => {
    const request = ring.pendingRequest(REQUEST_STOP);
    if (request < 0) return;
    clearInterval(timer);
    const lingering = sleep(node.mayGetCommands ? LINGER_MS : 0);
    const isWhole = await node.leave(RESIGN_MS_MAX);
    ring.complete(REQUEST_STOP, request);
    await lingering;
    await connection.close();
    beforeEnd();
    scope.postMessage({ type: "stopped", isWhole });
  }, POLL_MS);
}

/** Creates the channel to this node's workers. */
function createInboxes(start: LogThreadStart, connection: NatsConnection): NodeInboxes {
  const onError = (error: unknown) => {
    errors.report("send messages to other nodes", error);
    return sleep(POLL_MS);
  };
  return new NodeInboxes(
    start.nodeInboxes,
    null,
    // Backpressure: the connection is flushed before more messages are taken from the workers.
    () => Promise.race([connection.flush().catch(onError), sleep(NODE_DELIVERY_MS)]),
  );
}

/** Creates the loader, and the listeners that pass its changes on to indexes and clients. */
function createLoader(
  start: LogThreadStart,
  store: Store,
  settings: Settings,
  inboxes: NodeInboxes,
): ReplicaLoader {
  const { evictionPolicy, isAdmitting, lfuLogFactor, lfuDecayMinutes, compressMinBytes } = settings;
  setCounting(lfuLogFactor, lfuDecayMinutes, Date.now());
  store.accessClock.at(Date.now());
  const clockKind = clockKindOf(evictionPolicy, isAdmitting);
  const loader = new ReplicaLoader(store, start.config.keyBytesMax, clockKind, compressMinBytes);
  loader.longNames.onWarning = (text) => serverLog("warning", text);
  const invalidator = new TrackingInvalidator({
    hasTrackingClients: createTrackerCheck(start.messagesMemory as MessagesMemory),
    send: (keys) => inboxes.send(0, NODE_TOPIC.changedCopies, keys, NODE_DELIVERY_MS),
  });
  store.listeners.add(invalidator);
  // Any worker can serve the blocked clients of all workers.
  const wake = (message: Uint8Array) =>
    void inboxes.send(0, NODE_TOPIC.changedKey, message, NODE_DELIVERY_MS);
  store.listeners.add(
    new BlockedKeyNotifier(store, {
      wake: (key, database) => wake(Uint8Array.from([database, ...key])),
      wakeAll: () => wake(new Uint8Array(0)),
    }),
  );
  indexReplicatedChanges(store, start.searchMemory as WebAssembly.Memory | null);
  return loader;
}

/** Loads a standalone server's data or a backup. Returns null if there is none for this group. */
function loadDirectory(
  { dataDir, clusterGroup: group, maxmemoryBytes }: Config,
  store: Store,
  loader: EntryLoader,
): Partial<BackupManifest> | null {
  const disk = new DirectoryDisk(dataDir), path = `${dataDir}/${BACKUP_MANIFEST}`;
  const isBackup = disk.list().includes(BACKUP_MANIFEST);
  const manifest: Partial<BackupManifest> = isBackup ? JSON.parse(Deno.readTextFileSync(path)) : {};
  if (isBackup && manifest.group !== group) {
    throw new Error(`${dataDir} is a backup of group ${manifest.group}, not of group ${group}`);
  }
  if (!isBackup && (group !== 1 || logBytesOf(dataDir) === 0)) return null;
  const replay = new ExpiringReplay(disk, store, loader, maxmemoryBytes, Date.now());
  const result = recover(disk, replay);
  if ("error" in result) throw new Error(`${dataDir}: ${result.error}`);
  replay.finish(Date.now());
  serverLog(
    "info",
    `the shard group starts with the keys in ${dataDir}, unless another node is first`,
  );
  return manifest;
}

/** Creates the directory for temporary snapshot files, or empties it after a crash. */
function openScratchDirectory(path: string): DirectoryDisk {
  Deno.mkdirSync(path, { recursive: true, mode: 0o700 });
  const disk = new DirectoryDisk(path);
  for (const name of disk.list()) disk.remove(name);
  return disk;
}

interface SnapshotWriter {
  /** Writes a snapshot file, and resolves to its name. Files are written one at a time. */
  walk(slots: readonly SlotRange[] | null): Promise<string>;
  saveAccess(isForced: boolean): void;
}

/** Returns the requests to the snapshot thread, which starts with the first. */
function createSnapshotWriter(start: LogThreadStart, directory: string): SnapshotWriter {
  let sequence = 0, thread: Worker | null = null, last: Promise<unknown> = Promise.resolve();
  let answer: PromiseWithResolvers<string> | null = null;
  const send = (message: WalkMessage | AccessMessage): void => {
    thread ??= new Worker(new URL(`./cluster_snapshot_thread${EXTENSION}`, import.meta.url), {
      type: "module",
      name: "keeper",
    });
    thread.onmessage = ({ data }: MessageEvent<WalkAnswer>) =>
      "error" in data ? answer?.reject(new Error(data.error)) : answer?.resolve(data.file);
    thread.onerror = (event) => {
      event.preventDefault();
      thread = null;
      answer?.reject(new Error(errorEventText(event)));
    };
    thread.postMessage(message);
  };
  return {
    walk(slots) {
      const file = last.then(() => {
        answer = Promise.withResolvers();
        send({ type: "walk", start, directory, sequence: ++sequence, slots });
        return answer.promise;
      });
      last = file.catch(() => {});
      return file;
    },
    saveAccess(isForced) {
      if (thread !== null || hasFilesForThread()) send({ type: "access", start, isForced });
    },
  };
}
