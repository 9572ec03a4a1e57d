// The cluster's thread, in the place of the log's: connects to NATS, and puts a node together over the shared memories.
import {
  connect,
  credsAuthenticator,
  type Msg,
  type NatsConnection,
} from "@nats-io/transport-node";
import { Clock } from "./clock.ts";
import { decodeJson, encodeJson } from "./cluster/bigint_json.ts";
import { CopyFollower } from "./cluster/replication/tracking_invalidator.ts";
import { HeldStore } from "./cluster/replication/replica_store.ts";
import { JetStreamLog } from "./cluster/nats/jetstream_log.ts";
import { NodeExchange } from "./cluster/nats/message_relay.ts";
import type { Heartbeat } from "./cluster/replication/membership.ts";
import { Node, type NodeSnapshots, type SnapshotPlace } from "./cluster/node.ts";
import type { SlotTransfer } from "./cluster/migration/slot_manager.ts";
import type { LedgerEntry } from "./cluster/migration/slot_table.ts";
import {
  decodeQuestion,
  encodeQuestion,
  type SlotAnswer,
} from "./cluster/migration/migration_messages.ts";
import { createTransfer } from "./cluster/nats/slot_transfer.ts";
import { SnapshotShelf } from "./cluster/nats/snapshot_store.ts";
import { WaitFollower } from "./cluster/replication/blocked_key_notifier.ts";
import type { WalkAnswer, WalkMessage } from "./cluster_keeper.ts";
import type { Config } from "./config/config.ts";
import { clockKindOf } from "./config/eviction_policies.ts";
import { Settings } from "./config/settings.ts";
import { NODE_DELIVERY_MS, RECORD_BYTES_MAX, RESIGN_MS_MAX, SLOT_ANSWER_MS } from "./limits.ts";
import { EffectRecorder } from "./persistence/effect_recorder.ts";
import type { EntryLoader } from "./persistence/entry_loader.ts";
import { FollowedLoader } from "./persistence/followed_loader.ts";
import { StoreParts } from "./persistence/ring_parts.ts";
import { type MessagesMemory, trackerLook } from "./messages/messages_memory.ts";
import { ClusterBoard } from "./process/cluster_board.ts";
import { NODE_TOPIC, NodeInboxes } from "./process/node_inboxes.ts";
import { RowFollower } from "./search/row_follower.ts";
import { tellFailures } from "./process/thread_failure.ts";
import type { LogThreadStart, MessageFromLog, MessageToKeeper } from "./process/wal_messages.ts";
import { setCounting, type StoreMemory } from "./store/store.ts";
import { DirectoryDisk, logBytesOf } from "./wal/disk/disk.ts";
import { ASK_STOP } from "./wal/log_board.ts";
import { recover } from "./wal/recovery/recovery.ts";
import { Ring } from "./wal/ring.ts";

interface WorkerScope {
  onmessage: ((event: MessageEvent<MessageToKeeper>) => void) | null;
  postMessage(message: MessageFromLog): void;
}
const scope = self as unknown as WorkerScope;
const LOOK_MS = 20;
/** Of one server: the next one may answer. */
const CONNECT_MS = 5000;
const LOG_START_MS_MAX = 30_000;
/** As in `main.ts`: the source and the npm package have different ones. */
const ENDING = import.meta.url.slice(import.meta.url.lastIndexOf("."));
/** What a record takes beside its bytes. */
const MESSAGE_HEAD_BYTES = 1024;
const NO_ID = new Uint8Array(16);

const fail = (error: string, environment: boolean) =>
  scope.postMessage({ type: "failed", error, environment });
const say = (level: "info" | "warning" | "error", text: string) =>
  scope.postMessage({ type: "log", level, text });
tellFailures((error) => fail(error, false));

let node: Node | null = null;

scope.onmessage = async ({ data }) => {
  if (data.type === "start") return await run(data);
  const error = node === null
    ? "the server is starting"
    : data.gift === undefined
    ? await node.snapshot()
    : await node.slots.offer(data.gift.slots, data.gift.group);
  scope.postMessage({ type: "snapshot", id: data.id, error });
};

async function run(start: LogThreadStart): Promise<void> {
  const { config, clusterMemory } = start, key = config.clusterName, group = config.clusterGroup;
  const subject = subjectOf(key, group), connection = await connectNats(config);
  if (connection === null) return;
  const opened = await openGroupLog(connection, config);
  if (opened === null) return;
  const { log, shelfOf, recordBytesMax } = opened;
  const memory = start.storeMemory as StoreMemory, store = new HeldStore(memory);
  const settings = new Settings(start.settingsMemory), ring = new Ring(start.ringMemory);
  const inboxes = createInboxes(start, connection);
  const loader = createLoader(start, store, settings, inboxes);
  const beats = `${subject}.beat`;
  const { transfer, ...snapshots } = createSnapshots(start, shelfOf, loader, settings);
  const ownId = nodeId(), address = config.clusterAnnounce ?? `${config.hosts[0]}:${config.port}`;
  const ownNode = new Node({
    node: ownId,
    address,
    http: config.httpPort === null
      ? null
      : `${address.slice(0, address.lastIndexOf(":"))}:${config.httpPort}`,
    name: key,
    group,
    effects: new EffectRecorder(store, ring),
    transfer,
    ask: async (to, question) => {
      try {
        const options = { timeout: SLOT_ANSWER_MS };
        const reply = await connection.request(
          `${subjectOf(key, to)}.ask`,
          encodeQuestion(question),
          options,
        );
        return decodeJson<SlotAnswer>(reply.data);
      } catch {
        // Nobody leads that group, or it takes its time.
        return null;
      }
    },
    makeRoom: (bytes) => {
      const message = new Uint8Array(new Float64Array([bytes]).buffer);
      void inboxes.send(0, NODE_TOPIC.room, message, NODE_DELIVERY_MS);
    },
    tellSlots: (entries) => {
      if (!connection.isClosed()) connection.publish(`${subject}.slots`, encodeJson(entries));
    },
    log,
    recordBytesMax,
    ring,
    parts: new StoreParts(store),
    store,
    settings,
    clock: new Clock(memory.clock),
    board: new ClusterBoard(clusterMemory!),
    loader,
    snapshots,
    beat: (heartbeat) => {
      if (!connection.isClosed()) connection.publish(beats, encodeJson(heartbeat));
    },
    onReady: () => {
      if (!snapshots.hasBegun() && logBytesOf(config.dataDir) > 0) {
        say("warning", `the log in ${config.dataDir} is not read: the group has its own entries`);
      }
      scope.postMessage({ type: "loaded", serverId: NO_ID });
    },
    onBroken: (why) => fail(why, false),
    say,
  });
  listen(connection, config, ownNode, ownId, inboxes, recordBytesMax);
  void inboxes.reader.run();
  ownNode.start();
  node = ownNode;
  const look = setInterval(async () => {
    const stop = ring.asked(ASK_STOP);
    if (stop < 0) return;
    clearInterval(look);
    const isWhole = await ownNode.leave(RESIGN_MS_MAX);
    ring.done(ASK_STOP, stop);
    await connection.close();
    scope.postMessage({ type: "stopped", isWhole });
  }, LOOK_MS);
}

const hostsOf = ({ cluster }: Config) => cluster!.map((url) => new URL(url).host).join(", ");

/** The connection to the cluster's NATS servers; null: main was told why there is none. */
async function connectNats(config: Config): Promise<NatsConnection | null> {
  const servers = config.cluster!;
  let credentials: Uint8Array | null = null;
  try {
    if (config.clusterCredentials !== null) {
      credentials = Deno.readFileSync(config.clusterCredentials);
    }
  } catch (error) {
    fail(`--cluster-credentials cannot be read: ${(error as Error).message}`, true);
    return null;
  }
  try {
    return await connect({
      servers: servers.map((url) => new URL(url).host),
      ...loginOf(servers[0]!),
      ...credentials === null ? {} : { authenticator: credsAuthenticator(credentials) },
      ...servers[0]!.startsWith("tls:") ? { tls: {} } : {},
      name: `mayfly ${config.clusterName}`,
      maxReconnectAttempts: -1,
      reconnectTimeWait: 250,
      pingInterval: 5000,
      timeout: CONNECT_MS,
    });
  } catch (error) {
    const why = (error as Error).message;
    fail(`--cluster: no NATS server can be used at ${hostsOf(config)}: ${why}`, true);
    return null;
  }
}

/** The group's log and where its snapshots are, both of which answer; null: main was told why they do not. */
async function openGroupLog(connection: NatsConnection, config: Config) {
  const key = config.clusterName, group = config.clusterGroup, subject = subjectOf(key, group);
  const recordBytesMax = Math.min(
    RECORD_BYTES_MAX,
    (connection.info?.max_payload ?? RECORD_BYTES_MAX) - MESSAGE_HEAD_BYTES,
  );
  const log = new JetStreamLog(connection, {
    stream: streamOf(key, group),
    subject: `${subject}.log`,
  });
  const shelfOf = (group: number) =>
    new SnapshotShelf(
      connection,
      `${streamOf(key, group)}_SNAPSHOTS`,
      `${subjectOf(key, group)}.snapshot`,
      recordBytesMax,
    );
  const shelf = shelfOf(group);
  try {
    const version = connection.info?.version ?? "";
    if (isOld(version)) {
      say(
        "warning",
        `NATS server ${version} is too old for data that matters: take 2.10.23 or later`,
      );
    }
    const copies = await answered(async () => {
      const copies = await log.open();
      await shelf.open();
      return copies;
    });
    if (copies < 3) {
      say(
        "warning",
        `the group's log has ${copies} copy: three NATS servers in a cluster keep three`,
      );
    }
  } catch (error) {
    const why = (error as Error).message;
    fail(`--cluster: JetStream at ${hostsOf(config)} cannot be used: ${why}`, true);
    return null;
  }
  return { log, shelfOf, recordBytesMax };
}

/** The way to this node's workers. */
function createInboxes(start: LogThreadStart, connection: NatsConnection): NodeInboxes {
  const pause = (ms: number) => new Promise<void>((resolve) => setTimeout(resolve, ms));
  return new NodeInboxes(
    start.nodeInboxes,
    null,
    // What was sent has left before more is taken: nothing gathers in this thread.
    () => Promise.race([connection.flush().catch(() => pause(LOOK_MS)), pause(NODE_DELIVERY_MS)]),
  );
}

/** Applies what the group's log brings to the store, and tells the workers of the keys that it changes. */
function createLoader(
  start: LogThreadStart,
  store: HeldStore,
  settings: Settings,
  inboxes: NodeInboxes,
): FollowedLoader {
  const { evictionPolicy, isAdmitting, lfuLogFactor, lfuDecayMinutes, compressMinBytes } = settings;
  setCounting(lfuLogFactor, lfuDecayMinutes, Date.now());
  store.accessClock.at(Date.now());
  const clockKind = clockKindOf(evictionPolicy, isAdmitting);
  const loader = new FollowedLoader(store, start.config.keyBytesMax, clockKind, compressMinBytes);
  loader.longNames.onWarning = (text) => say("warning", text);
  const copies = new CopyFollower({
    hasCopies: trackerLook(start.messagesMemory as MessagesMemory),
    send: (keys) => inboxes.send(0, NODE_TOPIC.changedCopies, keys, NODE_DELIVERY_MS),
  });
  store.listeners.add({
    changed: () => {},
    replaced: () => copies.replaced(),
    unlocked: () => {},
  });
  loader.followers = [
    copies,
    new RowFollower(store, start.searchMemory as WebAssembly.Memory | null),
    // Any worker serves the clients of all.
    new WaitFollower(store, (database, key) => {
      const message = new Uint8Array(1 + key.length);
      message[0] = database;
      message.set(key, 1);
      void inboxes.send(0, NODE_TOPIC.changedKey, message, NODE_DELIVERY_MS);
    }),
  ];
  return loader;
}

/** Hears the other nodes: heartbeats, who has which slots, questions, and messages to workers. */
function listen(
  connection: NatsConnection,
  { clusterName: key, clusterGroup: group }: Config,
  ownNode: Node,
  ownId: string,
  inboxes: NodeInboxes,
  recordBytesMax: number,
): void {
  const hear = (what: string, take: (message: Msg) => void) =>
    connection.subscribe(what, {
      callback: (error, message) => {
        if (error === null) take(message);
      },
    });
  hear(subjectOf(key, "*", "beat"), ({ subject, data }) => {
    ownNode.hear(decodeJson<Heartbeat>(data), groupOf(subject));
  });
  hear(subjectOf(key, "*", "slots"), ({ subject, data }) => {
    ownNode.hearSlots(groupOf(subject), decodeJson<LedgerEntry[]>(data));
  });
  hear(subjectOf(key, group, "ask"), async (message) => {
    const answer = await ownNode.slots.answer(decodeQuestion(message.data));
    if (answer !== null) message.respond(encodeJson(answer));
  });
  new NodeExchange({
    line: {
      publish: (subject, bytes) => {
        if (!connection.isClosed()) connection.publish(subject, bytes);
      },
      listen: (subject, take) => hear(subject, (message) => take(message.subject, message.data)),
    },
    root: `mayfly.${key}`,
    node: ownId,
    group,
    pieceBytesMax: recordBytesMax,
    inboxes,
    isLeading: () => ownNode.member.role === "primary",
  });
}

/** Servers that have just started, or lost their leader, do not answer for some seconds. */
async function answered<Result>(open: () => Promise<Result>): Promise<Result> {
  const endMs = performance.now() + LOG_START_MS_MAX;
  for (;;) {
    try {
      return await open();
    } catch (error) {
      const isRefused = (error as Error).message.startsWith("JetStream refuses");
      if (isRefused || performance.now() > endMs) throw error;
      await new Promise((resolve) => setTimeout(resolve, LOOK_MS));
    }
  }
}

function streamOf(cluster: string, group: number): string {
  return `MAYFLY_${cluster}_${group}`;
}

function subjectOf(cluster: string, group: number | "*", ...what: string[]): string {
  return ["mayfly", cluster, group, ...what].join(".");
}

function groupOf(subject: string): number {
  return Number(subject.split(".")[2]);
}

/** 40 hexadecimal digits, as nodes of Redis have; each start of a node is another one. */
function nodeId(): string {
  const bytes = crypto.getRandomValues(new Uint8Array(20));
  return Array.from(bytes, (byte) => byte.toString(16).padStart(2, "0")).join("");
}

/** Servers before 2.10.23 lost whole streams after crashes. */
function isOld(version: string): boolean {
  const [major = 0, minor = 0, patch = 0] = version.split(/[.-]/).map(Number);
  return major * 1e6 + minor * 1e3 + patch < 2_010_023;
}

/** What the address itself says: a user with a password, or a token. */
function loginOf(url: string): { user?: string; pass?: string; token?: string } {
  const { username, password } = new URL(url);
  if (username === "") return {};
  const user = decodeURIComponent(username);
  return password === "" ? { token: user } : { user, pass: decodeURIComponent(password) };
}

function createSnapshots(
  start: LogThreadStart,
  shelfOf: (group: number) => SnapshotShelf,
  loader: EntryLoader,
  settings: Settings,
): NodeSnapshots & { readonly transfer: SlotTransfer; hasBegun(): boolean } {
  const directory = `${start.config.dataDir}/cluster`;
  Deno.mkdirSync(directory, { recursive: true, mode: 0o700 });
  const disk = new DirectoryDisk(directory);
  // What a crash has left.
  for (const name of disk.list()) disk.remove(name);
  const { dataDir, clusterGroup } = start.config, shelf = shelfOf(clusterGroup);
  let walks = 0, keeper: Worker | null = null, hasBegun = false;
  const walkNext = (part?: WalkMessage["part"]) =>
    new Promise<string>((resolve, reject) => {
      const sequence = ++walks;
      keeper ??= new Worker(new URL(`./cluster_keeper${ENDING}`, import.meta.url), {
        type: "module",
        name: "keeper",
      });
      keeper.onmessage = ({ data }: MessageEvent<WalkAnswer>) =>
        "error" in data ? reject(new Error(data.error)) : resolve(data.file);
      keeper.onerror = (event) => {
        event.preventDefault();
        keeper = null;
        reject(new Error(event.message));
      };
      const message = { type: "walk", start, directory, sequence } satisfies WalkMessage;
      keeper.postMessage(part === undefined ? message : { ...message, part });
    });
  // One walk at a time: a snapshot, or slots that move.
  let last: Promise<unknown> = Promise.resolve();
  const walk = (part?: WalkMessage["part"]) => {
    const walked = last.then(() => walkNext(part));
    last = walked.catch(() => {});
    return walked;
  };
  const transfer = createTransfer({ disk, walk, shelfOf, group: clusterGroup });
  const snapshots = {
    hasBegun: () => hasBegun,
    transfer,
    async load(id: string | undefined) {
      const note = await shelf.find(id);
      if (note === null) return null;
      const file = disk.create(note.name);
      try {
        await shelf.take(note, file);
      } finally {
        file.close();
      }
      try {
        const result = recover(disk, loader);
        if ("error" in result) throw new Error(result.error);
      } finally {
        disk.remove(note.name);
      }
      return note;
    },
    async begin() {
      if (logBytesOf(dataDir) === 0) return null;
      const result = recover(new DirectoryDisk(dataDir), loader);
      if ("error" in result) throw new Error(`${dataDir}: ${result.error}`);
      if (loader.table !== null) settings.setDatabaseTable(loader.table);
      say("info", `the group begins with the entries in ${dataDir}, unless it has others by now`);
      const id = `beginning-${crypto.randomUUID()}`;
      await snapshots.make(id, () => Promise.resolve({ records: null, coveredBy: 0 }));
      hasBegun = true;
      return id;
    },
    async make(id: string, cover: () => Promise<SnapshotPlace | null>) {
      const temporaryName = await walk();
      try {
        const place = await cover();
        if (place === null) return null;
        const file = disk.openToRead(temporaryName);
        try {
          const older = place.records === null ? null : await shelf.find();
          const name = temporaryName.replace(/\.tmp$/, "");
          const note = await shelf.put(file, { id, name, ...place });
          if (older !== null) await shelf.drop(older);
          return note.bytes;
        } finally {
          file.close();
        }
      } finally {
        disk.remove(temporaryName);
      }
    },
  };
  return snapshots;
}
