// Starts, monitors and stops the workers. It runs on the main thread, takes no lock and never
// blocks.

import { errorEventText } from "./thread_failure.ts";
import type { ClusterRequest, ClusterResponse } from "./cluster_requests.ts";
import { counted } from "../config/counted.ts";
import type { FlagName } from "../config/flags.ts";
import { ControlPlane } from "./control_plane.ts";
import { createInboxMemory } from "./inbox.ts";
import { type Logger, type LogRecord } from "./logger.ts";
import { ProxyDrain } from "./proxy_drain.ts";
import { ProcessState, type Settings } from "../config/settings.ts";
import {
  type ImportedMessage,
  type MessageFromWorker,
  type MessageToWorker,
  type StartMessage,
  type SummaryMessage,
} from "./worker_messages.ts";

/** What the supervisor needs of a Worker. */
export interface WorkerThread {
  postMessage(message: MessageToWorker): void;
  addEventListener(type: "message", listener: (event: MessageEvent) => void): void;
  addEventListener(type: "messageerror", listener: (event: MessageEvent) => void): void;
  addEventListener(type: "error", listener: (event: ErrorEvent) => void): void;
}

export interface SupervisorOptions {
  /** Called when shared memory has passed through this thread, whose garbage now keeps it alive. */
  readonly onMemoryPassed?: () => void;
  readonly spawn: (name: string) => WorkerThread;
  readonly start: Omit<StartMessage, "type" | "workerIndex" | "inboxMemories">;
  readonly settings: Settings;
  readonly logger: Logger;
  /** Writes a worker's log record. */
  readonly writeRecord: (record: LogRecord) => void;
  /** Waits briefly until the log has been written. */
  readonly flushLog?: () => Promise<void>;
  /** Ends the process at once. */
  readonly end: (exitCode: number) => void;
  /** Writes these settings to the config file. Throws on failure. */
  readonly rewriteConfig?: (values: ReadonlyMap<FlagName, string>) => void;
  /** Whether another thread loads the data, and then calls `loaded()`. */
  readonly waitsForLoad?: boolean;
  /** Runs after all workers have stopped. Resolves to whether it succeeded. */
  readonly beforeEnd?: () => Promise<boolean>;
  /** Whether a worker is waiting for the disk, which excuses a missing heartbeat. */
  readonly waitsForDisk?: (workerIndex: number) => boolean;
  /**
   * Whether the process has been computing since the last call. A silent worker may then be running
   * a slow command.
   */
  readonly isBusy?: () => boolean;
  /** Takes a snapshot. Resolves to an error message, or null. */
  readonly snapshot?: () => Promise<string | null>;
  /** Has the snapshot thread bring the graph files up to date. */
  readonly updateGraphs?: (isSaveDue: boolean) => void;
  /** Sends a request to the cluster thread. */
  readonly askCluster?: (request: ClusterRequest) => Promise<ClusterResponse> | undefined;
  /** Runs once all workers listen, possibly while data is still loading. */
  readonly onListening?: () => void;
  /** Runs with each heartbeat check, once a second. */
  readonly onCheck?: () => void;
  /** The interval of heartbeat checks, for tests. */
  readonly checkIntervalMs?: number;
}

export const EXIT_ENVIRONMENT = 1;
export const EXIT_BROKEN_INVARIANT = 70;
/**
 * While the process is idle, a worker counts as dead after this many checks without a heartbeat.
 * There is one check per second.
 */
export const SILENT_CHECKS_MAX = 30;
/**
 * The limit on checks without a heartbeat while the process starts. A worker has no heartbeat while
 * it loads modules or data, which takes minutes under emulation or on overloaded cores. The count
 * also restarts whenever another worker begins to listen.
 */
export const START_CHECKS_MAX = 600;
/**
 * The limit on checks without a heartbeat while a worker runs commands. It is high, because a
 * command may be waiting for space in the WAL.
 */
export const RUNNING_CHECKS_MAX = 600;
const CHECK_INTERVAL_MS = 1000;
/** How long workers may take to answer the requests in flight. */
const STOP_MS_MAX = 5000;
/** So many lines of a summary fit into the log's buffer. */
const LINES_PER_FLUSH = 1000;

export class Supervisor {
  readonly #options: SupervisorOptions;
  readonly #workerCount: number;
  readonly #workers: WorkerThread[] = [];
  readonly #controlPlane: ControlPlane;
  readonly #listening = new Set<number>();
  readonly #stopped = new Set<number>();
  #checks: ReturnType<typeof setInterval> | undefined;
  #stopTimer: ReturnType<typeof setTimeout> | undefined;
  #drain: ProxyDrain | null = null;
  #allListening: () => void = () => {};
  #cutCount = 0;
  #summary: SummaryMessage | null = null;
  #ended = false;
  #isLoaded: boolean;
  #isFinishing = false;
  readonly #started = Promise.withResolvers<void>();
  readonly #imported = Promise.withResolvers<ImportedMessage>();

  constructor(options: SupervisorOptions) {
    this.#options = options;
    this.#workerCount = options.start.config.workerCount;
    this.#controlPlane = new ControlPlane(
      (workerIndex, message) => this.#workers[workerIndex]!.postMessage(message),
    );
    this.#controlPlane.answer(
      "rewrite-config",
      (payload) => options.rewriteConfig?.(payload as ReadonlyMap<FlagName, string>),
    );
    this.#controlPlane.answer("shutdown", (isNow) => {
      this.stop("SHUTDOWN");
      if (isNow) this.endDrain();
    });
    this.#controlPlane.answer(
      "snapshot",
      () => options.snapshot?.() ?? "the server was started with --persistence off",
    );
    this.#controlPlane.answer(
      "cluster-request",
      (payload) =>
        options.askCluster?.(payload as ClusterRequest) ?? { error: "the server is starting" },
    );
    this.#isLoaded = options.waitsForLoad !== true;
  }

  /** Starts the workers; resolves once, when all of them listen and the state has become READY. */
  start(): Promise<void> {
    const { spawn, start, checkIntervalMs = CHECK_INTERVAL_MS } = this.#options;
    const inboxMemories = Array.from({ length: this.#workerCount }, () => createInboxMemory());
    for (let i = 0; i < this.#workerCount; i++) {
      const worker = spawn(`worker-${i}`);
      this.#workers.push(worker);
      worker.addEventListener("message", (event) => this.#receive(i, event.data));
      worker.addEventListener("messageerror", () => {
        this.fail(`worker-${i} sent a message that cannot be read`, EXIT_BROKEN_INVARIANT);
      });
      worker.addEventListener("error", (event) => {
        // Without this Deno ends the process itself, with its own exit code.
        event.preventDefault();
        this.fail(`worker-${i} died: ${errorEventText(event)}`, EXIT_BROKEN_INVARIANT);
      });
      worker.postMessage({ ...start, type: "start", workerIndex: i, inboxMemories });
    }
    this.#watchHeartbeats(checkIntervalMs);
    return new Promise((resolve) => this.#allListening = resolve);
  }

  /**
   * Waits for the proxy's running answers, lets the workers finish other requests for up to 5 s,
   * then exits. A server that is loading waits only for the proxy. Later calls do nothing.
   */
  stop(reason: string): void {
    const { settings, logger, start: { config } } = this.#options;
    if (this.#ended || this.#drain !== null || settings.state === ProcessState.STOPPING) return;
    logger.info(`stopping: ${reason}`);
    if (config.proxyPort === null || settings.isListening === 0) {
      return this.#stopWorkers();
    }
    // The state is unchanged, so that the store and the cluster role keep working.
    settings.isDraining = 1;
    this.#drain = new ProxyDrain(
      this.#workerCount,
      config.proxyDrainMs,
      logger,
      () => this.#stopWorkers(),
    );
    for (const worker of this.#workers) worker.postMessage({ type: "drain" });
  }

  /** Ends the wait for the proxy's answers. Returns false if the server is not waiting for them. */
  endDrain(): boolean {
    return this.#drain?.end() ?? false;
  }

  #stopWorkers(): void {
    const { settings, logger } = this.#options;
    if (this.#ended) return;
    const wasReady = settings.state === ProcessState.READY;
    settings.state = ProcessState.STOPPING;
    if (!wasReady) {
      this.#end(0);
      return;
    }
    for (const worker of this.#workers) worker.postMessage({ type: "stop" });
    this.#stopTimer = setTimeout(() => {
      const late = this.#workerCount - this.#stopped.size;
      logger.warning(
        `shutdown timed out waiting for ${late} of ${counted(this.#workerCount, "worker")}`,
      );
      void this.#finish();
    }, STOP_MS_MAX);
  }

  #receive(workerIndex: number, message: MessageFromWorker): void {
    if (this.#ended || this.#controlPlane.receive(workerIndex, message)) return;
    const { settings, writeRecord } = this.#options;
    switch (message.type) {
      case "log":
        settings.releaseLogLine();
        writeRecord(message.record);
        return;
      case "listening":
        this.#listening.add(workerIndex);
        if (this.#listening.size === this.#workerCount) {
          settings.isListening = 1;
          this.#options.onListening?.();
          this.#started.resolve();
        }
        this.#readyIfComplete();
        return;
      case "imported":
        this.#imported.resolve(message);
        return;
      case "failed":
        this.fail(
          message.environment ? message.error : `worker-${workerIndex} failed: ${message.error}`,
          message.environment ? EXIT_ENVIRONMENT : EXIT_BROKEN_INVARIANT,
        );
        return;
      case "draining":
        return this.#drain!.receive(workerIndex, message);
      case "graphs":
        return this.#options.updateGraphs?.(message.isSaveDue);
      case "table-memory":
        for (const worker of this.#workers) worker.postMessage(message);
        return this.#options.onMemoryPassed?.();
      case "summary":
        this.#summary = message;
        return;
      case "stopped":
        this.#stopped.add(workerIndex);
        this.#cutCount += message.cutCount ?? 0;
        if (
          this.#stopped.size === this.#workerCount && settings.state === ProcessState.STOPPING
        ) {
          void this.#finish();
        }
        return;
      default:
        this.fail(
          `worker-${workerIndex} sent an unknown message: ${JSON.stringify(message)}`,
          EXIT_BROKEN_INVARIANT,
        );
    }
  }

  /**
   * Asks the first worker to import an RDB file, once all have started. Call it before `loaded()`.
   */
  async importFile(path: string): Promise<ImportedMessage> {
    await this.#started.promise;
    this.#workers[0].postMessage({ type: "import", path });
    return await this.#imported.promise;
  }

  /** Reports that the data is loaded. Commands are served once all workers listen. */
  loaded(): void {
    this.#isLoaded = true;
    this.#readyIfComplete();
  }

  #readyIfComplete(): void {
    const { settings } = this.#options;
    if (!this.#isLoaded || this.#listening.size !== this.#workerCount) return;
    if (settings.state !== ProcessState.STARTING) return;
    settings.state = ProcessState.READY;
    this.#allListening();
  }

  async #finish(): Promise<void> {
    if (this.#isFinishing) return;
    this.#isFinishing = true;
    clearTimeout(this.#stopTimer);
    const { logger, beforeEnd, flushLog } = this.#options;
    if (this.#cutCount > 0) logger.warning(`cut ${counted(this.#cutCount, "proxy answer")}`);
    if (beforeEnd !== undefined && !(await beforeEnd())) {
      this.fail("stopped before the WAL was synced", EXIT_ENVIRONMENT);
      return;
    }
    for (const [i, [level, text]] of (this.#summary?.lines ?? []).entries()) {
      if (i % LINES_PER_FLUSH === 0) await flushLog?.();
      logger[level](text);
    }
    logger.info("stopped");
    this.#end(this.#summary?.hasFailed ? EXIT_ENVIRONMENT : 0);
  }

  #watchHeartbeats(checkIntervalMs: number): void {
    const { settings, logger, waitsForDisk, isBusy, onCheck } = this.#options;
    const last = new Int32Array(this.#workerCount);
    /**
     * Per worker: the number of checks since its last heartbeat, and how many consecutive checks
     * among them found the process idle.
     */
    const silentChecks = new Int32Array(this.#workerCount);
    const idleChecks = new Int32Array(this.#workerCount);
    let listening = 0, wasStarting = true;
    this.#checks = setInterval(() => {
      onCheck?.();
      const isStarting = settings.state === ProcessState.STARTING;
      const isIdle = isBusy?.() !== true || isStarting;
      if (isStarting !== wasStarting || this.#listening.size !== listening) {
        silentChecks.fill(0);
        idleChecks.fill(0);
      }
      wasStarting = isStarting;
      listening = this.#listening.size;
      for (let i = 0; i < this.#workerCount; i++) {
        const beat = settings.heartbeat(i);
        const isSilent = beat === last[i] && waitsForDisk?.(i) !== true;
        silentChecks[i] = isSilent ? silentChecks[i] + 1 : 0;
        idleChecks[i] = isSilent && isIdle ? idleChecks[i] + 1 : 0;
        last[i] = beat;
        const readyMax = settings.isRunning(i) ? RUNNING_CHECKS_MAX : SILENT_CHECKS_MAX;
        if (idleChecks[i] > (isStarting ? START_CHECKS_MAX : readyMax)) {
          const what = isStarting ? "did not finish starting" : "sent no heartbeat";
          return this.fail(
            `worker-${i} ${what} in ${idleChecks[i]} checks, one every ` +
              `${checkIntervalMs} ms: heartbeat ${beat}`,
            EXIT_BROKEN_INVARIANT,
          );
        }
        if (!isStarting && silentChecks[i] === SILENT_CHECKS_MAX + 1) {
          logger.warning(`worker-${i} has been busy with one task for ${SILENT_CHECKS_MAX} s`);
        }
      }
    }, checkIntervalMs);
  }

  /** Logs a fatal error and exits. */
  fail(text: string, exitCode: number): void {
    if (this.#ended) return;
    this.#options.settings.state = ProcessState.FAILED;
    this.#options.logger.error(text);
    this.#end(exitCode);
  }

  #end(exitCode: number): void {
    if (this.#ended) return;
    this.#ended = true;
    clearInterval(this.#checks);
    clearTimeout(this.#stopTimer);
    this.#options.end(exitCode);
  }
}
