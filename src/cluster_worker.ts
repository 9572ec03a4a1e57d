// The cluster thread, which replaces the WAL thread: connects to NATS and assembles the node.
import type { NatsConnection } from "@nats-io/transport-node";
import { Clock } from "./clock.ts";
import { ClusterBus } from "./cluster/nats/cluster_bus.ts";
import { connectNats, hostsOf } from "./cluster/nats/connection.ts";
import { type GroupStreams, openGroupStreams } from "./cluster/nats/group_streams.ts";
import { JetStreamSnapshots } from "./cluster/nats/jetstream_snapshots.ts";
import { MessageRelay } from "./cluster/nats/message_relay.ts";
import { createTransfer } from "./cluster/nats/slot_transfer.ts";
import { rootOf } from "./cluster/nats/subjects.ts";
import { Node } from "./cluster/node.ts";
import { BlockedKeyNotifier } from "./cluster/replication/blocked_key_notifier.ts";
import { ReplicaStore } from "./cluster/replication/replica_store.ts";
import { sleep } from "./cluster/replication/sleep.ts";
import { TrackingInvalidator } from "./cluster/replication/tracking_invalidator.ts";
import type { WalkAnswer, WalkMessage } from "./cluster_keeper.ts";
import type { Config } from "./config/config.ts";
import { clockKindOf } from "./config/eviction_policies.ts";
import { Settings } from "./config/settings.ts";
import { NODE_DELIVERY_MS, RESIGN_MS_MAX } from "./limits.ts";
import { type MessagesMemory, trackerLook } from "./messages/messages_memory.ts";
import { EffectRecorder } from "./persistence/effect_recorder.ts";
import type { EntryLoader } from "./persistence/entry_loader.ts";
import { FollowedLoader } from "./persistence/followed_loader.ts";
import { StoreParts } from "./persistence/ring_parts.ts";
import { ClusterBoard } from "./process/cluster_board.ts";
import { NODE_TOPIC, NodeInboxes } from "./process/node_inboxes.ts";
import { tellFailures } from "./process/thread_failure.ts";
import type { LogThreadStart, MessageFromLog, MessageToKeeper } from "./process/wal_messages.ts";
import { RowFollower } from "./search/row_follower.ts";
import { setCounting, type StoreMemory } from "./store/store.ts";
import { DirectoryDisk, logBytesOf } from "./wal/disk/disk.ts";
import { ASK_STOP } from "./wal/log_board.ts";
import { recover } from "./wal/recovery/recovery.ts";
import { Ring } from "./wal/ring.ts";
import { bindLibc } from "./runtime/libc.ts";

interface WorkerScope {
  onmessage: ((event: MessageEvent<MessageToKeeper>) => void) | null;
  postMessage(message: MessageFromLog): void;
}
const scope = self as unknown as WorkerScope;
// For waking the workers' event loops.
bindLibc();
const POLL_MS = 20;
/** `.ts` in the source tree, `.js` in the npm package. */
const EXTENSION = import.meta.url.slice(import.meta.url.lastIndexOf("."));
const NO_SERVER_ID = new Uint8Array(16);
/** As in Redis, a node ID is 40 hexadecimal digits. Each start draws a new one. */
const NODE_ID_BYTES = 20;

const fail = (error: string, environment: boolean) =>
  scope.postMessage({ type: "failed", error, environment });
const say = (level: "info" | "warning" | "error", text: string) =>
  scope.postMessage({ type: "log", level, text });
tellFailures((error) => fail(error, false));

let node: Node | null = null;

scope.onmessage = async ({ data }) => {
  if (data.type === "start") {
    const nats = await openNats(data.config);
    if (nats !== null) node = startNode(data, nats.connection, nats.streams);
    return;
  }
  const error = node === null
    ? "the server is starting"
    : data.gift === undefined
    ? await node.snapshot()
    : await node.slots.offer(data.gift.slots, data.gift.group);
  scope.postMessage({ type: "snapshot", id: data.id, error });
};

/** Returns null after reporting a failure to the main thread. */
async function openNats(
  config: Config,
): Promise<{ connection: NatsConnection; streams: GroupStreams } | null> {
  const path = config.clusterCredentials;
  let step = "--cluster-credentials cannot be read";
  try {
    const credentials = path === null ? null : Deno.readFileSync(path);
    step = `--cluster: no NATS server can be used at ${hostsOf(config)}`;
    const connection = await connectNats(config, credentials);
    step = `--cluster: JetStream at ${hostsOf(config)} cannot be used`;
    const streams = await openGroupStreams(connection, config, (text) => say("warning", text));
    return { connection, streams };
  } catch (error) {
    fail(`${step}: ${(error as Error).message}`, true);
    return null;
  }
}

function startNode(start: LogThreadStart, connection: NatsConnection, streams: GroupStreams): Node {
  const { config } = start, { clusterName: name, clusterGroup: group, dataDir } = config;
  const { log, recordBytesMax, snapshotStoreOf } = streams;
  const memory = start.storeMemory as StoreMemory, store = new ReplicaStore(memory);
  const settings = new Settings(start.settingsMemory), ring = new Ring(start.ringMemory);
  const bus = new ClusterBus(connection, name, group), inboxes = createInboxes(start, connection);
  const loader = createLoader(start, store, settings, inboxes);
  const disk = openScratchDirectory(`${dataDir}/cluster`), walk = createWalker(start, disk.path);
  const snapshots = new JetStreamSnapshots({
    snapshotStore: snapshotStoreOf(group),
    disk,
    loader,
    walk,
    loadStandaloneData: () => loadStandaloneData(dataDir, loader, settings),
  });
  const id = crypto.getRandomValues(new Uint8Array(NODE_ID_BYTES)).toHex();
  const address = config.clusterAnnounce ?? `${config.hosts[0]}:${config.port}`;
  const host = address.slice(0, address.lastIndexOf(":"));
  const node = new Node({
    node: id,
    address,
    http: config.httpPort === null ? null : `${host}:${config.httpPort}`,
    name,
    group,
    store,
    ring,
    parts: new StoreParts(store),
    effects: new EffectRecorder(store, ring),
    loader,
    settings,
    clock: new Clock(memory.clock),
    board: new ClusterBoard(start.clusterMemory!),
    evictFor: (bytes) => {
      const message = new Uint8Array(new Float64Array([bytes]).buffer);
      void inboxes.send(0, NODE_TOPIC.room, message, NODE_DELIVERY_MS);
    },
    log,
    recordBytesMax,
    snapshots,
    transfer: createTransfer({ disk, walk, snapshotStoreOf, group }),
    ask: (to, request) => bus.request(to, request),
    announceSlots: (entries) => bus.announceSlots(entries),
    beat: (heartbeat) => bus.sendHeartbeat(heartbeat),
    onReady: () => {
      if (!snapshots.hasSeeded && logBytesOf(dataDir) > 0) {
        say("warning", `the WAL in ${dataDir} is ignored: the shard group has its own data`);
      }
      scope.postMessage({ type: "loaded", serverId: NO_SERVER_ID });
    },
    onBroken: (why) => fail(why, false),
    say,
  });
  bus.listen({
    onHeartbeat: (heartbeat, from) => node.onHeartbeat(heartbeat, from),
    onSlotTable: (from, entries) => node.onSlotTable(from, entries),
    onRequest: (request) => node.slots.answer(request),
  });
  new MessageRelay({
    pubSub: bus,
    root: rootOf(name),
    node: id,
    group,
    chunkBytesMax: recordBytesMax,
    inboxes,
    isPrimary: () => node.member.role === "primary",
  });
  void inboxes.reader.run();
  node.start();
  stopOnRequest(ring, node, connection);
  return node;
}

function stopOnRequest(ring: Ring, node: Node, connection: NatsConnection): void {
  const timer = setInterval(async () => {
    const request = ring.asked(ASK_STOP);
    if (request < 0) return;
    clearInterval(timer);
    const isWhole = await node.leave(RESIGN_MS_MAX);
    ring.done(ASK_STOP, request);
    await connection.close();
    scope.postMessage({ type: "stopped", isWhole });
  }, POLL_MS);
}

/** The channel to this node's workers. */
function createInboxes(start: LogThreadStart, connection: NatsConnection): NodeInboxes {
  return new NodeInboxes(
    start.nodeInboxes,
    null,
    // Backpressure: the connection is flushed before more messages are taken from the workers.
    () => Promise.race([connection.flush().catch(() => sleep(POLL_MS)), sleep(NODE_DELIVERY_MS)]),
  );
}

/** A loader that also updates search indexes, tracking clients and blocked clients. */
function createLoader(
  start: LogThreadStart,
  store: ReplicaStore,
  settings: Settings,
  inboxes: NodeInboxes,
): FollowedLoader {
  const { evictionPolicy, isAdmitting, lfuLogFactor, lfuDecayMinutes, compressMinBytes } = settings;
  setCounting(lfuLogFactor, lfuDecayMinutes, Date.now());
  store.accessClock.at(Date.now());
  const clockKind = clockKindOf(evictionPolicy, isAdmitting);
  const loader = new FollowedLoader(store, start.config.keyBytesMax, clockKind, compressMinBytes);
  loader.longNames.onWarning = (text) => say("warning", text);
  const invalidator = new TrackingInvalidator({
    hasTrackingClients: trackerLook(start.messagesMemory as MessagesMemory),
    send: (keys) => inboxes.send(0, NODE_TOPIC.changedCopies, keys, NODE_DELIVERY_MS),
  });
  store.listeners.add({
    changed: () => {},
    replaced: () => invalidator.replaced(),
    unlocked: () => {},
  });
  loader.followers = [
    invalidator,
    new RowFollower(store, start.searchMemory as WebAssembly.Memory | null),
    // Any worker can serve the blocked clients of all workers.
    new BlockedKeyNotifier(store, (database, key) => {
      const message = new Uint8Array(1 + key.length);
      message[0] = database;
      message.set(key, 1);
      void inboxes.send(0, NODE_TOPIC.changedKey, message, NODE_DELIVERY_MS);
    }),
  ];
  return loader;
}

/** Returns false if the directory holds no data. Throws if it cannot be loaded. */
function loadStandaloneData(dataDir: string, loader: EntryLoader, settings: Settings): boolean {
  if (logBytesOf(dataDir) === 0) return false;
  const result = recover(new DirectoryDisk(dataDir), loader);
  if ("error" in result) throw new Error(`${dataDir}: ${result.error}`);
  if (loader.table !== null) settings.setDatabaseTable(loader.table);
  say("info", `the shard group starts with the keys in ${dataDir}, unless another node is first`);
  return true;
}

/** Creates the directory for temporary snapshot files, or empties it after a crash. */
function openScratchDirectory(path: string): DirectoryDisk {
  Deno.mkdirSync(path, { recursive: true, mode: 0o700 });
  const disk = new DirectoryDisk(path);
  for (const name of disk.list()) disk.remove(name);
  return disk;
}

/** Returns a function that has the snapshot thread write a file, one at a time, and names it. */
function createWalker(
  start: LogThreadStart,
  directory: string,
): (part?: WalkMessage["part"]) => Promise<string> {
  let sequence = 0, thread: Worker | null = null, last: Promise<unknown> = Promise.resolve();
  const walk = (part?: WalkMessage["part"]) =>
    new Promise<string>((resolve, reject) => {
      thread ??= new Worker(new URL(`./cluster_keeper${EXTENSION}`, import.meta.url), {
        type: "module",
        name: "keeper",
      });
      thread.onmessage = ({ data }: MessageEvent<WalkAnswer>) =>
        "error" in data ? reject(new Error(data.error)) : resolve(data.file);
      thread.onerror = (event) => {
        event.preventDefault();
        thread = null;
        reject(new Error(event.message));
      };
      const message: WalkMessage = { type: "walk", start, directory, sequence: ++sequence };
      thread.postMessage(part === undefined ? message : { ...message, part });
    });
  return (part) => {
    const file = last.then(() => walk(part));
    last = file.catch(() => {});
    return file;
  };
}
