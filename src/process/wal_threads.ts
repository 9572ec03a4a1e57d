// The main thread's handle on the WAL and snapshot threads: starts them, handles their messages and
// stops them.
import { errorEventText } from "./thread_failure.ts";
import { counted } from "../config/counted.ts";
import type { LogThreadStart, MessageFromLog, MessageToSnapshotThread } from "./wal_messages.ts";
import type { ClusterRequest, ClusterResponse } from "./cluster_requests.ts";
import type { Logger } from "./logger.ts";

/** The part of `Worker` that is used here. */
export interface LogThread {
  postMessage(message: MessageToSnapshotThread): void;
  terminate(): void;
  addEventListener(type: "message", listener: (event: MessageEvent<MessageFromLog>) => void): void;
  addEventListener(type: "error", listener: (event: ErrorEvent) => void): void;
}

export interface LogThreadsOptions extends Omit<LogThreadStart, "type" | "serverId"> {
  /** Stops the WAL thread through shared memory, because it does not receive messages. */
  readonly askStop: () => void;
  readonly spawn: (name: "log" | "keeper") => LogThread;
  /** Whether the process can open the files that a new thread needs. */
  readonly canSpawn: () => boolean;
  readonly logger: Logger;
  readonly onLoaded: () => void;
  /** Reports a fatal error. `environment` is true if the cause is the machine rather than a bug. */
  readonly onFailed: (error: string, environment: boolean) => void;
  /** Shows the loading progress in a line that is overwritten. Null without a terminal. */
  readonly showProgress: ((line: string) => void) | null;
}

/** The delay before loading progress is first reported. */
const REPORT_AFTER_MS = 1000;
/** The interval between later reports, if there is no terminal. */
const REPORT_EVERY_MS = 5000;
/** The time allowed for writing the ring to disk at shutdown. */
const STOP_MS_MAX = 30_000;
/** The part of that time which saving graphs may take. */
const GRAPHS_MS_MAX = 5000;
const SPAWN_RETRY_MS = 100;
const NO_FILES = "too many open files";

export class LogThreads {
  readonly #options: LogThreadsOptions;
  readonly #log: LogThread;
  /** The snapshot thread. With a new data directory, it starts only when it is needed. */
  #snapshotThread: LogThread | null = null;
  #isSnapshotThreadStarting = false;
  /** The ID in every file of the data directory, or null while the data is loading. */
  #serverId: Uint8Array | null = null;
  #reportedAtMs = 0;
  #lastRequestId = 0;
  readonly #snapshots = new Map<number, (error: string | null) => void>();
  readonly #requests = new Map<number, (response: ClusterResponse) => void>();
  #onStopped: ((isWhole: boolean) => void) | null = null;
  #onClosed: (() => void) | null = null;
  #isShowingProgress = false;

  constructor(options: LogThreadsOptions) {
    this.#options = options;
    this.#log = this.#spawn("log");
    this.#log.postMessage(this.#startMessage(null));
  }

  /** Sends a request to the cluster thread, which answers even while the node is loading. */
  askCluster(request: ClusterRequest): Promise<ClusterResponse> {
    const id = ++this.#lastRequestId;
    return new Promise((resolve) => {
      this.#requests.set(id, resolve);
      this.#log.postMessage({ type: "request", id, request });
    });
  }

  /** Takes a snapshot. Resolves to an error message, or to null once it is complete. */
  snapshot(): Promise<string | null> {
    if (this.#serverId === null) return Promise.resolve("the server is starting");
    const snapshotThread = this.#startSnapshotThread();
    if (snapshotThread === null) return Promise.resolve(NO_FILES);
    const id = ++this.#lastRequestId;
    return new Promise((resolve) => {
      this.#snapshots.set(id, resolve);
      snapshotThread.postMessage({ type: "snapshot", id });
    });
  }

  /** Has the snapshot thread save and remove graph files, as it also does when it starts. */
  updateGraphs(isSaveDue: boolean): void {
    if (this.#snapshotThread !== null) this.#snapshotThread.postMessage({ type: "graphs" });
    else if (isSaveDue) this.#ensureSnapshotThread();
  }

  /** Writes the ring to disk and closes the WAL. Resolves to whether that succeeded in time. */
  stop(): Promise<boolean> {
    return new Promise((resolve) => {
      const endsAtMs: number = performance.now() + STOP_MS_MAX;
      let timer = setTimeout(() => resolve(false), STOP_MS_MAX);
      this.#onClosed = () => {
        clearTimeout(timer);
        timer = setTimeout(
          () => resolve(true),
          Math.min(GRAPHS_MS_MAX, endsAtMs - performance.now()),
        );
      };
      this.#onStopped = (isWhole) => {
        clearTimeout(timer);
        resolve(isWhole);
      };
      this.#options.askStop();
    });
  }

  #ensureSnapshotThread(): void {
    if (this.#startSnapshotThread() === null) {
      setTimeout(() => this.#ensureSnapshotThread(), SPAWN_RETRY_MS);
    }
  }

  /**
   * Starts the snapshot thread if necessary, and returns it. Returns null while clients hold all
   * file descriptors, because the runtime aborts if it cannot create a thread's event loop.
   */
  #startSnapshotThread(): LogThread | null {
    if (this.#snapshotThread === null && this.#options.canSpawn()) {
      this.#snapshotThread = this.#spawn("keeper");
      this.#isSnapshotThreadStarting = true;
      this.#snapshotThread.postMessage(this.#startMessage(this.#serverId));
    }
    return this.#snapshotThread;
  }

  /**
   * Returns whether the failed thread is a snapshot thread that ran out of descriptors while
   * starting. If so, it is started again later.
   */
  #retrySnapshotThread(name: string): boolean {
    if (name !== "keeper" || !this.#isSnapshotThreadStarting || this.#options.canSpawn()) {
      return false;
    }
    this.#snapshotThread!.terminate();
    this.#snapshotThread = null;
    for (const answer of this.#snapshots.values()) answer(NO_FILES);
    this.#snapshots.clear();
    setTimeout(() => this.#ensureSnapshotThread(), SPAWN_RETRY_MS);
    return true;
  }

  #startMessage(serverId: Uint8Array | null): LogThreadStart {
    const { config, settingsMemory, storeMemory, ringMemory, clusterMemory, nodeInboxes } =
      this.#options;
    return {
      type: "start",
      config,
      settingsMemory,
      storeMemory,
      ringMemory,
      clusterMemory,
      searchMemory: this.#options.searchMemory,
      messagesMemory: clusterMemory === null ? null : this.#options.messagesMemory,
      usersMemory: this.#options.usersMemory,
      versionsMemory: this.#options.versionsMemory,
      hasDiskValues: this.#options.hasDiskValues,
      nodeInboxes,
      serverId,
    };
  }

  #spawn(name: "log" | "keeper"): LogThread {
    const thread = this.#options.spawn(name);
    const isDropped = () => name === "keeper" && thread !== this.#snapshotThread;
    thread.addEventListener("message", ({ data }) => {
      if (!isDropped()) this.#receive(name, data);
    });
    thread.addEventListener("error", (event) => {
      event.preventDefault();
      if (isDropped() || this.#retrySnapshotThread(name)) return;
      this.#options.onFailed(`${name} died: ${errorEventText(event)}`, false);
    });
    return thread;
  }

  #receive(name: string, message: MessageFromLog): void {
    const { logger, onFailed, onLoaded } = this.#options;
    switch (message.type) {
      case "log":
        logger[message.level](message.text);
        return;
      case "started":
        this.#isSnapshotThreadStarting = false;
        return;
      case "failed":
        if (this.#retrySnapshotThread(name)) return;
        onFailed(
          message.environment ? message.error : `${name}: ${message.error}`,
          message.environment,
        );
        return;
      case "loading":
        this.#reportProgress(message);
        return;
      case "loaded":
        if (this.#isShowingProgress) this.#options.showProgress!("");
        this.#serverId = message.serverId;
        if (this.#options.clusterMemory !== null) this.#snapshotThread = this.#log;
        else if (message.isNew !== true) this.#ensureSnapshotThread();
        onLoaded();
        return;
      case "needsSnapshots":
        this.#ensureSnapshotThread();
        return;
      case "closed":
        this.#onClosed?.();
        return;
      case "stopped":
        this.#onStopped?.(message.isWhole);
        return;
      case "response":
        this.#requests.get(message.id)?.(message.response);
        this.#requests.delete(message.id);
        return;
      case "snapshot":
        this.#snapshots.get(message.id)?.(message.error);
        this.#snapshots.delete(message.id);
    }
  }

  #reportProgress(
    { doneBytes, allBytes, entries, tookMs }: Extract<MessageFromLog, { type: "loading" }>,
  ): void {
    const { showProgress, logger } = this.#options;
    if (tookMs < REPORT_AFTER_MS) return;
    const percent = Math.floor((doneBytes / Math.max(1, allBytes)) * 100);
    const mbPerSecond = (doneBytes / 1e6 / (tookMs / 1000)).toFixed(0);
    const leftS = ((tookMs / Math.max(1, doneBytes)) * (allBytes - doneBytes) / 1000).toFixed(1);
    const line = `loading: ${percent} %, ${
      counted(entries, "key")
    }, ${mbPerSecond} MB/s, about ${leftS} s left`;
    if (showProgress !== null) {
      this.#isShowingProgress = true;
      showProgress(line);
    } else if (tookMs - this.#reportedAtMs >= REPORT_EVERY_MS || this.#reportedAtMs === 0) {
      this.#reportedAtMs = tookMs;
      logger.info(line);
    }
  }
}
