// One worker's request path without a socket, for tests and benchmarks: parser, engine, store and
// reply writer.
import { Buffer } from "node:buffer";
import { Bus } from "../../../src/process/bus.ts";
import { Clock } from "../../../src/clock.ts";
import { createObservers } from "../../../src/engine/observers.ts";
import type { Services } from "../../../src/commands/services.ts";
import { WorkerFolder } from "../../../src/table_storage/disk/worker_folder.ts";
import { WorkerMemory } from "../../../src/table_storage/memory/worker_memory.ts";
import { WorkerPageReads } from "../../../src/table_storage/disk/worker_page_reads.ts";
import { ValueReader } from "../../../src/disk_cache/value_reader.ts";
import { MemoryRingFile } from "../faults/memory_ring_file.ts";
import { Engine } from "../../../src/engine/engine.ts";
import { DONE, type RunResult, WAIT } from "../../../src/engine/run_result.ts";
import {
  ARGUMENTS_MAX,
  INLINE_BYTES_MAX,
  OUT_OF_LINE_BYTES_MIN,
  WORD_PADDING_BYTES,
} from "../../../src/limits.ts";
import type { EffectLog } from "../../../src/wal/effects.ts";
import {
  createMetricsMemory,
  Metrics,
  type MetricsMemory,
  WorkerMetrics,
} from "../../../src/telemetry/metrics.ts";
import { ReplyBuffer } from "../../../src/protocol/reply_buffer.ts";
import { type ParseLimits, RequestBatch } from "../../../src/protocol/request_batch.ts";
import { INLINE_REPLY_AUTO, parseRequests } from "../../../src/protocol/request_parser.ts";
import { SilentWriter } from "../../../src/protocol/silent_writer.ts";
import { RespWriter } from "../../../src/protocol/resp_writer.ts";
import { TextWriter } from "../../../src/protocol/text_writer.ts";
import { ReplyChunkPool } from "../../../src/server/chunk_pool.ts";
import { ClientSession } from "../../../src/engine/client_session.ts";
import { READ_NO_WAIT, type Session, type Sessions } from "../../../src/session.ts";
import { Messages } from "../../../src/pubsub/messages.ts";
import { createMessagesMemory } from "../../../src/pubsub/messages_memory.ts";
import { parseConfig } from "./parsed_config.ts";
import { JSON_HANDLERS } from "../../../src/commands/json/json_commands.ts";
import { SEARCH_HANDLERS } from "../../../src/commands/search/search_commands.ts";
import { TABLE_HANDLERS } from "../../../src/commands/tables/table_commands.ts";
import { createIndexMemory } from "../../../src/search/memory/index_memory.ts";
import { Searches } from "../../../src/search/searches.ts";
import type { SharedClusterState } from "../../../src/process/shared_cluster_state.ts";
import { COMMANDS } from "../../../src/commands/table.ts";
import { DenialLog } from "../../../src/acl/denial_log.ts";
import { createUsersMemory } from "../../../src/acl/shared_users.ts";
import { usersText } from "../../../src/acl/initial_rules.ts";
import { Users } from "../../../src/acl/users.ts";
import { createSettingsMemory, ProcessState, Settings } from "../../../src/config/settings.ts";
import { createStoreMemory, Store, type StoreMemory } from "../../../src/store/store.ts";
import { NodeLink } from "../../../src/cluster/routing/node_link.ts";
import { createNodeInboxes } from "../../../src/process/node_inboxes.ts";
import { StoppedClock } from "../stopped_clock.ts";
import { READ_BUFFER_BYTES_FULL_MAX } from "../../../src/server/tcp/read_buffer.ts";
import type { DiskOptions } from "../../../src/store/shared_state/disk_state.ts";

// Tests run commands synchronously, so they cannot wait for this.
await keepingMessages(
  Promise.all([JSON_HANDLERS.load(), SEARCH_HANDLERS.load(), TABLE_HANDLERS.load()]),
);

/**
 * A worker loses the messages that arrive during a top-level await, before its module has set a
 * handler.
 */
async function keepingMessages(loading: Promise<unknown>): Promise<void> {
  const early: unknown[] = [], keep = (event: unknown) => early.push((event as MessageEvent).data);
  addEventListener("message", keep);
  await loading;
  removeEventListener("message", keep);
  for (const data of early) setTimeout(() => dispatchEvent(new MessageEvent("message", { data })));
}

/** What the workers of one process share. */
export interface SharedMemories {
  readonly store: StoreMemory;
  readonly inboxes: readonly SharedArrayBuffer[];
  readonly workerIndex: number;
  /** The contents of the disk cache's file. */
  readonly cacheBytes?: Uint8Array | undefined;
}

export interface PathOptions {
  /** Makes this one of several connected workers. */
  readonly shared?: SharedMemories | null;
  /** Makes this a worker of a cluster node. */
  readonly cluster?: SharedClusterState | null;
  readonly hashKey?: [number, number];
  readonly hasIndexMemory?: boolean;
  /** The layout of a disk cache's file that has grown. */
  readonly diskLayout?: Pick<DiskOptions, "capacityBytes" | "growth">;
  /** The default is a new stopped clock. Workers that share a store must agree on the time. */
  readonly clock?: StoppedClock | "system";
}

/** One worker's parser, engine and writers over a store of their own; no thread, no socket. */
export class EnginePath {
  readonly #batch = new RequestBatch();
  readonly #pool = new ReplyChunkPool();
  readonly #out = new ReplyBuffer(this.#pool);
  readonly #resp = new RespWriter(this.#out);
  readonly #text = new TextWriter(this.#out);
  #bytes = new Uint8Array(READ_BUFFER_BYTES_FULL_MAX + WORD_PADDING_BYTES);
  #view = new DataView(this.#bytes.buffer);
  readonly #session = new LoneSession(true, "", "", 0);
  readonly #limits: ParseLimits;
  readonly #clock: StoppedClock | null;
  #others: Promise<unknown> = Promise.resolve();
  /** Resolves at the end of the wait that has last made a synchronous method throw. */
  lastWait: Promise<void> = Promise.resolve();
  readonly engine: Engine;
  readonly memory: StoreMemory;
  readonly searches: Searches;
  /** Null without a disk cache. */
  readonly cacheFile: MemoryRingFile | null = null;
  /** Null, and empty, unless the worker belongs to a cluster node. */
  readonly link: NodeLink | null;
  readonly nodeInboxes: readonly SharedArrayBuffer[] = [];

  /**
   * `effects` is the effect log, or a function that creates it. `flags` are command-line flags.
   */
  constructor(
    effects: EffectLog | ((store: Store) => EffectLog) | null = null,
    flags: readonly string[] = [],
    {
      shared = null,
      cluster = null,
      hasIndexMemory = false,
      hashKey = [11, 7],
      diskLayout,
      clock: time,
    }: PathOptions = {},
  ) {
    const stopped = this.#clock = time === "system" ? null : time ?? new StoppedClock();
    const readMs = stopped === null ? Date.now : () => stopped.nowMs;
    const workerIndex = shared?.workerIndex ?? 0;
    const metricsMemory = createMetricsMemory(workerIndex + 1);
    const metrics = new WorkerMetrics(metricsMemory, workerIndex);
    const known = createServices(metricsMemory, metrics, flags, shared);
    const { config, settings } = known;
    if (shared !== null) void known.bus.reader.run();
    const memory = this.memory = shared?.store ?? createStoreMemory({
      maxmemoryBytes: config.maxmemoryBytes,
      maxValueBytes: config.valueBytesMax,
      hashKey,
      countsSlots: cluster !== null,
      disk: config.diskCacheBytes === 0 ? undefined : {
        capacityBytes: config.diskCacheBytes,
        valueBytesMin: config.diskCacheValueBytesMin,
        driveBytes: 0,
        ...diskLayout,
      },
    });
    const store = new Store(memory), clock = new Clock(memory.clock, readMs);
    const tableFolder = new WorkerFolder(null, 0, known.bus, store);
    if (stopped !== null) store.leases.nowMs = readMs;
    if (store.disk.isOn) {
      this.cacheFile = shared?.cacheBytes
        ? new MemoryRingFile(shared.cacheBytes)
        : MemoryRingFile.create(store.disk.capacityBytes);
      // No write may wait for a disk thread that the test does not run.
      if (shared === null) store.disk.readyUntilMs = 0;
    }
    const searches = this.searches = new Searches({
      store,
      memory: hasIndexMemory ? createIndexMemory(config.maxmemoryBytes) : null,
      nowMs: () => clock.nowMs(),
      pause: known.yieldToClients,
    });
    this.link = cluster === null ? null : new NodeLink({
      ...known,
      memories: this.nodeInboxes = createNodeInboxes(workerIndex + 1),
      cluster,
      yieldToEventLoop: known.yieldToClients,
    });
    this.engine = new Engine(
      store,
      {
        ...known,
        searches,
        tableFolder,
        versionMemory: new WorkerMemory(store, known.bus, () => {}),
        pageReads: new WorkerPageReads(tableFolder, metrics, null),
        cluster,
        diskReader: this.cacheFile === null
          ? undefined
          : new ValueReader(this.cacheFile, store.disk),
        relay: this.link?.relay ?? null,
        shardGroups: this.link?.forwarder ?? null,
      },
      clock,
      metrics,
      typeof effects === "function" ? effects(store) : effects,
      new SilentWriter(this.#pool),
      this.link?.router,
    );
    this.#limits = {
      bulkBytesMax: settings.valueBytesMax,
      argumentsMax: ARGUMENTS_MAX,
      inlineBytesMax: INLINE_BYTES_MAX,
      outOfLineBytesMin: OUT_OF_LINE_BYTES_MIN,
      inlineReply: INLINE_REPLY_AUTO,
      authenticated: true,
    };
  }

  /**
   * Runs one read batch, copied in as a read from a socket would; throws unless the replies have
   * that length.
   */
  run(request: Uint8Array, replyBytes: number): void {
    const end = this.#run(request), out = this.#out;
    if (end !== request.length || out.position !== replyBytes || out.segments.length > 0) {
      throw new Error(
        `${end} of ${request.length} bytes ran, ${out.position} instead of ${replyBytes} bytes of replies`,
      );
    }
    this.#pool.release(out.takeChunk());
  }

  /** Runs one read batch and returns its replies, which must fit one chunk. */
  replies(request: string): string {
    this.#run(new TextEncoder().encode(request));
    const text = new TextDecoder().decode(this.#out.bytes.slice(0, this.#out.position));
    this.#pool.release(this.#out.takeChunk());
    return text;
  }

  /** Like `replies()`, for one command that may wait. */
  async lateReplies(request: string): Promise<string> {
    const { engine } = this;
    const ran = this.#parse(new TextEncoder().encode(request));
    const result = engine.run(this.#session, this.#batch, 0, this.#resp, this.#text);
    if (ran !== request.length) throw new Error("the request is not whole");
    if (result.outcome === WAIT) await finishWait(result);
    this.#resp.useVersion(this.#session.protocolVersion);
    return new TextDecoder().decode(this.#out.takeBytes());
  }

  /** Runs one read batch and returns its replies of any length, as Latin-1. */
  longReplies(request: Uint8Array): string {
    if (this.#run(request) !== request.length) throw new Error("the batch ran in part");
    return this.#takeReplies();
  }

  /**
   * Like `longReplies()`, for any number of commands that may wait. Concurrent calls are
   * serialized.
   */
  allReplies(request: Uint8Array): Promise<string> {
    const replies = this.#others.then(() => this.#allReplies(request));
    this.#others = replies.catch(() => {});
    return replies;
  }

  async #allReplies(request: Uint8Array): Promise<string> {
    const batch = this.#batch, { engine } = this;
    let replies = "";
    for (let at = 0; at < request.length;) {
      at += this.#parse(request.subarray(at));
      if (batch.commandCount === 0) throw new Error("the last command is not whole");
      for (let ran = 0; ran < batch.commandCount;) {
        const result = engine.run(this.#session, batch, ran, this.#resp, this.#text);
        ran = result.next;
        if (result.outcome === WAIT) await finishWait(result);
        else if (result.outcome !== DONE) throw new Error(`${ran} commands ran`);
      }
      replies += this.#takeReplies();
    }
    return replies;
  }

  #takeReplies(): string {
    const parts: string[] = [];
    for (const { chunk, endBytes, source } of this.#out.takeSegments()) {
      if (chunk !== null) {
        parts.push(textOf(chunk.bytes.subarray(0, endBytes)));
        this.#pool.release(chunk);
      } else {
        for (let at = 0; at < source.lengthBytes;) {
          const piece = source.piece(at, 100_000);
          parts.push(textOf(piece));
          at += piece.length;
        }
        source.release();
      }
    }
    return parts.join("");
  }

  /** The clock of expiry, leases and rules. Throws if the path runs on the system clock. */
  get clock(): StoppedClock {
    if (this.#clock === null) throw new Error("this path runs on the system clock");
    return this.#clock;
  }

  get session(): Session {
    return this.#session;
  }

  /** Ends the session. */
  end(): void {
    this.engine.forget(this.#session);
  }

  #parse(request: Uint8Array): number {
    const batch = this.#batch;
    if (request.length + WORD_PADDING_BYTES > this.#bytes.length) {
      this.#bytes = new Uint8Array(request.length + WORD_PADDING_BYTES);
      this.#view = new DataView(this.#bytes.buffer);
    }
    this.#bytes.set(request);
    batch.reset(this.#bytes, this.#view);
    return parseRequests(batch, 0, request.length, this.#limits);
  }

  #run(request: Uint8Array): number {
    const batch = this.#batch, end = this.#parse(request);
    let ran = 0, before: number, result: RunResult;
    do {
      before = ran;
      result = this.engine.run(this.#session, batch, before, this.#resp, this.#text);
      ran = result.next;
      // Continue after a yield, but not after a wait for anything else.
    } while (ran > before && ran < batch.commandCount && result.outcome === WAIT);
    if (result.outcome === WAIT) this.lastWait = result.wait.done;
    if (ran !== batch.commandCount || result.outcome !== DONE) {
      throw new Error(`${ran} of ${batch.commandCount} commands ran`);
    }
    return end;
  }
}

export async function finishWait({ wait, writeReply }: RunResult): Promise<void> {
  await wait.done;
  writeReply();
}

/** Decodes true Latin-1. TextDecoder's `latin1` is windows-1252. */
function textOf(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString("latin1");
}

/** Creates a worker's users from the text of an ACL file. */
export function createUsers(text = usersText("", null)): Users {
  const users = new Users(createUsersMemory(text), () => COMMANDS), problem = users.refresh();
  if (problem !== null) throw new Error(problem);
  return users;
}

/** Creates the services with default settings except for `flags`. Nothing answers on the bus. */
function createServices(
  memory: MetricsMemory,
  own: WorkerMetrics,
  flags: readonly string[],
  shared: SharedMemories | null,
): Omit<Services, "searches" | "tableFolder" | "versionMemory" | "pageReads"> {
  const argv = ["--maxmemory", "512mb", ...flags];
  const parsed = parseConfig(argv, {}, { coreCount: 1, memoryBytes: 2 ** 30 });
  if (!("ok" in parsed)) throw new Error(`the flags were refused: ${JSON.stringify(parsed)}`);
  const config = parsed.ok;
  const settings = new Settings(createSettingsMemory(config));
  settings.state = ProcessState.READY;
  const metrics = new Metrics(memory), sessions: Sessions = new Map();
  const bus = new Bus(() => {}, shared?.inboxes, own.workerIndex);
  const users = createUsers();
  return {
    config,
    settings,
    ring: null,
    cluster: null,
    parameters: [],
    metrics,
    ...createObservers(settings, sessions, metrics, own, bus),
    messages: new Messages(createMessagesMemory(), bus, sessions, settings, own),
    bus,
    sessions,
    workerIndex: own.workerIndex,
    startedAtMs: 0,
    runId: "",
    processId: 0,
    systemName: "",
    ioBackend: "runtime",
    takenFallbacks: () => [],
    runtimeName: "test",
    residentBytes: () => 0,
    reportAlive: () => {},
    // An exception in a handler fails the test.
    log: (level, text) => {
      if (level === "error") throw new Error(text);
    },
    cpuSeconds: () => ({ user: 0, system: 0 }),
    isLocal: () => true,
    users,
    denials: new DenialLog(() => settings.denialsMax, () => "", () => 0, () => {}),
    userFile: null,
    relay: null,
    shardGroups: null,
    abort: (error) => {
      throw error;
    },
    yieldToClients: () => new Promise((resolve) => setTimeout(resolve, 0)),
    wrongPassword: () => Promise.resolve(),
  };
}

/** A session without a connection. */
class LoneSession extends ClientSession {
  readonly id = 1;
  readonly readMode = READ_NO_WAIT;

  push(): void {}

  kill(): void {}

  bufferedBytes(): { input: number; output: number } {
    return { input: 0, output: 0 };
  }
}
