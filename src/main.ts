// The main thread's entry point: reads the configuration, claims the ports, allocates shared
// memory, starts the threads, and handles signals and exit codes. It takes no shard lock, and never
// blocks once the server runs.
//
// The file is long because it is the whole startup sequence, in order.

import { resolve } from "node:path";
import { readPasswordFile } from "./startup/password_file.ts";
import { readConfigText, writeConfigText } from "./startup/config_store.ts";
import { openDiskCache, superviseDiskThread } from "./startup/disk_cache_startup.ts";
import { PortClaims } from "./startup/port_claims.ts";
import { proxyLines, readyLine } from "./startup/ready_line.ts";
import { fitReservation, reservationBytes, storeOptions } from "./startup/startup_reservation.ts";
import { readUserFile } from "./startup/user_file.ts";
import { createUsersMemory, SharedUsers } from "./acl/shared_users.ts";
import {
  configuredRules,
  digestOf,
  usersText,
  withAllChannels,
  withDefaultPassword,
} from "./acl/initial_rules.ts";
import { freeUnixSocket } from "./startup/unix_socket.ts";
import { terminalColumns } from "./startup/terminal.ts";
import { type Config, parseConfig } from "./config/config.ts";
import { rewriteConfigFile, rewriteParameters, rewriteUsers } from "./config/config_rewrite.ts";
import type { FlagName } from "./config/flags.ts";
import { TlsFiles } from "./server/tls/tls_files.ts";
import { type LineTexts, readPlainLine } from "./config/plain_line.ts";
import { TOOLS } from "./config/subcommands.ts";
import {
  absolutePath,
  createBusyTest,
  isTerminal,
  readEnvironment,
  readHostFacts,
  writeStderr,
  writeStderrAsync,
  writeStdout,
} from "./process/host.ts";
import {
  COMPACT_BYTES_MIN,
  COMPACT_PERCENT,
  RING_BYTES_MIN,
  RING_BYTES_PER_WORKER,
} from "./limits.ts";
import { type DirectoryLock, lockDirectory } from "./wal/disk/disk.ts";
import { FSYNC_NAMES, REQUEST_STOP, ROLE_FIRST_WORKER } from "./wal/wal_state.ts";
import { createRingMemory, Ring } from "./wal/ring.ts";
import { openLogOutput } from "./process/log_output.ts";
import { createClusterMemory } from "./process/shared_cluster_state.ts";
import { createNodeInboxes } from "./process/node_inboxes.ts";
import { LogThreads } from "./process/wal_threads.ts";
import { LogStream } from "./process/log_stream.ts";
import { captureConsole, Logger, singleLine } from "./process/logger.ts";
import { maxmemoryCeiling, type Reservation, reservationError } from "./config/reservation.ts";
import { createMessagesMemory } from "./pubsub/messages_memory.ts";
import { createMetricsMemory } from "./telemetry/metrics.ts";
import { ClientFiles, findClientCapacity, hasFilesForThread } from "./process/open_files.ts";
import type { ClientCapacity, StartMessage } from "./process/worker_messages.ts";
import { createSettingsMemory, Settings } from "./config/settings.ts";
import { createIndexMemory } from "./search/memory/index_memory.ts";
import { createStoreMemory, type StoreMemory, type StoreOptions } from "./store/store_memory.ts";
import { EVICTION_POLICIES } from "./config/eviction_policies.ts";
import { startupLines } from "./process/startup_log.ts";
import { isTracingIgnored } from "./runtime/active_span.ts";
import { platform } from "./runtime/platform.ts";
import { acceptsHttpAndTls, acceptsTcp } from "./runtime/shared_port.ts";
import { VERSION } from "./version.ts";
import { stopOnSignals } from "./process/stop_signals.ts";
import { EXIT_BROKEN_INVARIANT, EXIT_ENVIRONMENT, Supervisor } from "./process/supervisor.ts";
import { bindLibc, revokeFfi } from "./runtime/libc.ts";
import {
  beginImport,
  endImport,
  type ImportPlan,
  notImportedWarning,
} from "./startup/startup_import.ts";
import { counted } from "./config/counted.ts";
import { STARTUP_COMPACTION_MS, threadHeap } from "./runtime/heap_release.ts";

const EXIT_USAGE = 2;
/** The extension of the thread entry points: `.ts` in the source, `.js` in the npm package. */
const EXTENSION = import.meta.url.slice(import.meta.url.lastIndexOf("."));

const logStream = new LogStream({ writeSync: writeStderr, write: writeStderrAsync });
/**
 * Whether the log format is JSON. Set as soon as the flags are read, so that a failed start is
 * logged as JSON too.
 */
let isLogJson = false;

function logFatal(text: string): void {
  if (!isLogJson) return logStream.write(`mayfly: ${singleLine(text)}\n`);
  const writeRecord = openLogOutput("json", (line) => logStream.write(line));
  writeRecord({ level: "error", source: "main", message: text, fields: {}, atMs: Date.now() });
}

/** Refuses to start with one line on standard error. */
function refuse(text: string, exitCode: number): never {
  logFatal(text);
  Deno.exit(exitCode);
}

/** Ends a running server once its last log lines are written. */
function exit(exitCode: number): void {
  void logStream.flush().then(() => Deno.exit(exitCode));
}

/** Returns the configuration, including the password from its file. Exits on an error. */
async function readConfig(): Promise<Config> {
  const texts = readPlainLine(Deno.args) ?? await readFullCommandLine();
  const environment = readEnvironment();
  isLogJson = (texts.get("log-format") ?? environment.MAYFLY_LOG_FORMAT) === "json";
  const parsed = parseConfig(texts, environment, readHostFacts(), readConfigText);
  if ("error" in parsed) {
    refuse(parsed.error, parsed.isHostError === true ? EXIT_ENVIRONMENT : EXIT_USAGE);
  }
  isLogJson = parsed.ok.logFormat === "json";
  if (parsed.ok.requirepassFile === null) return parsed.ok;
  const password = readPasswordFile(parsed.ok.requirepassFile);
  if ("error" in password) refuse(password.error, EXIT_ENVIRONMENT);
  return { ...parsed.ok, requirepass: password.ok };
}

/** Parses a command line that is more than flags and values. Exits after help or an error. */
async function readFullCommandLine(): Promise<LineTexts> {
  const { readCommandLine } = await import(
    "./config/command_line.ts"
  );
  const line = readCommandLine(Deno.args, terminalColumns());
  if ("texts" in line) return line.texts;
  if ("error" in line) refuse(line.error, EXIT_USAGE);
  writeStdout(line.print);
  Deno.exit(0);
}

async function serve(): Promise<void> {
  const startedAtMs = Date.now();
  const fitted = fitReservation(await readConfig());
  if ("error" in fitted) refuse(fitted.error, EXIT_ENVIRONMENT);
  const { config: requested, reservation } = fitted;
  const claims = new PortClaims(), { config, skipped } = await claimPorts(claims, requested);
  const tls = TlsFiles.of(config)?.read() ?? null;
  if (tls !== null && "error" in tls) refuse(tls.error, EXIT_ENVIRONMENT);

  const settingsMemory = createSettingsMemory(config);
  const settings = new Settings(settingsMemory);
  const writeRecord = openLogOutput(config.logFormat, (line) => logStream.write(line));
  const logger = new Logger({
    source: "main",
    lowestLevel: () => settings.logLevel,
    emit: writeRecord,
  });
  logStream.onDropped = (count) =>
    logger.warning(`${counted(count, "log line")} dropped, because the log was not read`);
  captureConsole((text) => logger.warning(text));
  const clients = limitClients(config, settings, logger);
  const rules = readUsers(config);
  const ring = openRing(config);
  if (config.fileParameters.length > 0) {
    await applyConfigFile(config, settings, config.cluster === null ? ring : null, logger);
  }
  const usersMemory = createUsersMemory(
    usersText(
      config.requirepass,
      rules !== null && settings.newUsersHaveChannels !== 0 ? withAllChannels(rules) : rules,
    ),
  );
  const dump = ring !== null && config.cluster === null ? planImport(config, logger) : null;
  const clusterMemory = config.cluster === null ? null : createClusterMemory();
  const nodeInboxes = clusterMemory === null ? [] : createNodeInboxes(config.workerCount);
  logStartup(config, settings, ring, logger);
  const diskCache = await openDiskCache(config, logger);
  if ("error" in diskCache) refuse(diskCache.error, EXIT_ENVIRONMENT);
  const memory = reserveMemory(config, reservation, ring?.capacityBytes ?? 0, diskCache.options);
  for (const notice of config.notices) logger.info(notice);
  for (const warning of config.warnings) logger.warning(warning);
  for (const host of skipped) {
    logger.info(`not listening on ${host}: the machine lacks this address family`);
  }
  logStream.writeInBackground();
  let log: LogThreads | null = null;
  const supervisor: Supervisor = new Supervisor({
    spawn: (name) => spawnThread("worker_thread", name),
    start: {
      config,
      settingsMemory,
      ...memory,
      usersMemory,
      ringMemory: ring?.memory ?? null,
      cacheFile: diskCache.file,
      clusterMemory,
      nodeInboxes,
      clientCapacity: clients.capacity,
      maxmemoryBytesCeiling: maxmemoryCeiling(reservation),
      startedAtMs,
      runId: createRunId(),
    },
    settings,
    logger,
    writeRecord,
    end: exit,
    waitsForLoad: ring !== null,
    beforeEnd: () => log?.stop() ?? Promise.resolve(true),
    onListening: () => {
      claims.release();
      // The cluster thread may not have bound the C library yet.
      if (clusterMemory === null) revokeFfi();
    },
    onCheck: clients.probe,
    isBusy: createBusyTest(),
    ...ring === null ? {} : {
      snapshot: () => log?.snapshot() ?? Promise.resolve("starting"),
      waitsForDisk: (workerIndex: number) => ring.role === ROLE_FIRST_WORKER + workerIndex,
    },
    askCluster: (request) => log?.askCluster(request),
    rewriteConfig: (values) =>
      rewriteConfig(
        config,
        values,
        settings,
        config.cluster === null ? ring : null,
        new SharedUsers(usersMemory),
        logger,
      ),
  });
  stopOnSignals({ stop: (signal) => supervisor.stop(signal), end: Deno.exit, logger });
  const startDiskThread = diskCache.file === undefined ? () => {} : superviseDiskThread(
    spawnThread("disk_thread", "disk"),
    {
      config,
      file: diskCache.file,
      storeMemory: memory.storeMemory as StoreMemory,
      settingsMemory,
      ringMemory: ring?.memory ?? null,
    },
    logger,
    (text) => supervisor.fail(text, EXIT_BROKEN_INVARIANT),
  );
  if (ring === null) startDiskThread();
  else {
    log = new LogThreads({
      hasDiskValues: diskCache.file?.isNew === false,
      config,
      ringMemory: ring.memory,
      clusterMemory,
      nodeInboxes,
      askStop: () => ring.request(REQUEST_STOP),
      settingsMemory,
      storeMemory: memory.storeMemory,
      searchMemory: memory.searchMemory,
      messagesMemory: memory.messagesMemory,
      usersMemory,
      // In a cluster, the replication log replaces the WAL. Only then are the NATS packages loaded.
      spawn: (name) =>
        clusterMemory !== null
          ? spawnThread("cluster_thread", "cluster")
          : spawnThread(name === "log" ? "wal_thread" : "snapshot_thread", name),
      canSpawn: hasFilesForThread,
      logger,
      onLoaded: () => {
        startDiskThread();
        if (dump === null) supervisor.loaded();
        else void runImport(dump, config, supervisor, log!, logger);
      },
      onFailed: (text, environment) =>
        supervisor.fail(text, environment ? EXIT_ENVIRONMENT : EXIT_BROKEN_INVARIANT),
      showProgress: isTerminal() && !isLogJson
        ? (line) => logStream.write(`\r\x1b[K${line}`)
        : null,
    });
  }
  await supervisor.start();
  revokeFfi();
  setTimeout(() => settings.connectedClients === 0 && threadHeap.compact(), STARTUP_COMPACTION_MS);
  for (const line of proxyLines(config)) logger.info(line);
  logger.info(readyLine(config));
  if (config.listensBeyondLoopback && config.requirepass === "" && rules === null) {
    logger.warning(
      config.protectedMode
        ? "no password is set: remote clients are rejected (protected mode)"
        : "no password is set and protected mode is off: any client that can reach the port has full access",
    );
  }
}

function logStartup(config: Config, settings: Settings, ring: Ring | null, logger: Logger): void {
  const lines = startupLines(config, {
    version: VERSION,
    runtime: `Deno ${Deno.version.deno}, ${platform.name}`,
    processId: Deno.pid,
    dataDir: ring === null ? config.dataDir : absolutePath(config.dataDir),
    fsync: ring === null ? config.fsync : FSYNC_NAMES[ring.fsync],
    fsyncIntervalMs: ring?.intervalMs ?? config.fsyncIntervalMs,
    evictionPolicy: EVICTION_POLICIES[settings.evictionPolicy],
    sharesTcp: acceptsTcp(1),
    sharesHttpAndTls: acceptsHttpAndTls(1),
    lacksTracing: isTracingIgnored(),
  });
  for (const line of lines) logger.info(line);
}

/**
 * Checks that the ports are free, or exits. Returns the configuration with resolved hosts and
 * ports, and the hosts that were skipped.
 */
async function claimPorts(
  claims: PortClaims,
  requested: Config,
): Promise<{ config: Config; skipped: readonly string[] }> {
  const probed = await claims.claim(requested.hosts, requested.port ?? 0);
  if ("error" in probed) refuse(probed.error, EXIT_ENVIRONMENT);
  if (requested.unixSocket !== null) {
    const taken = await freeUnixSocket(requested.unixSocket);
    if (taken !== null) refuse(taken, EXIT_ENVIRONMENT);
  }
  const { hosts, port } = probed.ok;
  const config: Config = {
    ...requested,
    absoluteDataDir: resolve(requested.dataDir),
    hosts,
    port: requested.port === null ? null : port,
    httpPort: await claimPort(claims, "http-port", requested.httpPort, hosts),
    tlsPort: await claimPort(claims, "tls-port", requested.tlsPort, hosts),
    httpsPort: await claimPort(claims, "https-port", requested.httpsPort, hosts),
    proxyPort: await claimPort(claims, "proxy-port", requested.proxyPort, hosts),
  };
  return { config, skipped: probed.ok.skipped };
}

/** Lowers --max-clients to fit the open file limit, now and on each periodic check. */
function limitClients(
  config: Config,
  settings: Settings,
  logger: Logger,
): { capacity: ClientCapacity; probe: () => void } {
  const capacity = findClientCapacity(config, config.clientsMax);
  const warnOfFiles = (filesMax: number, wanted: number) =>
    logger.warning(
      `--max-clients is ${settings.clientsMax} instead of ${wanted}: this process can open only ` +
        `${filesMax} more files, of which ${capacity.httpMax} are reserved for HTTP, and others for the WAL and ` +
        `snapshots; raise the open file limit (ulimit -n)`,
    );
  if (capacity.filesMax !== null) {
    settings.clientsMax = capacity.clientsMax;
    warnOfFiles(capacity.filesMax, config.clientsMax);
  }
  const clientFiles = new ClientFiles(settings, capacity);
  return {
    capacity,
    probe: () => {
      const wanted = settings.clientsMax, filesMax = clientFiles.probe();
      if (filesMax !== null) warnOfFiles(filesMax, wanted);
    },
  };
}

/** Implements CONFIG REWRITE. Throws on failure. */
function rewriteConfig(
  config: Config,
  values: ReadonlyMap<FlagName, string>,
  settings: Settings,
  log: Ring | null,
  users: SharedUsers,
  logger: Logger,
): void {
  if (config.configPath === null) {
    throw new Error("The server is running without a config file");
  }
  const read = readConfigText(config.configPath);
  if ("error" in read) throw new Error(`Rewriting config file: ${read.error}`);
  const withFlags = rewriteConfigFile(read.ok, values, String(config.maxmemoryDefaultBytes));
  const text = rewriteParameters(withFlags, config, settings, log);
  const passwordHash = config.requirepass === "" ? null : digestOf(config.requirepass);
  const hasUsers = config.userFile === null && users.isChanged;
  writeConfigText(
    config.configPath,
    hasUsers ? rewriteUsers(text, users.read().text.split("\n"), passwordHash) : text,
  );
  logger.info("the config file was rewritten");
}

/**
 * Applies the config file's directives that exist only as CONFIG SET parameters. Exits on an error.
 */
async function applyConfigFile(
  config: Config,
  settings: Settings,
  log: Ring | null,
  logger: Logger,
): Promise<void> {
  const { applyFileParameters } = await import(
    "./config/file_parameters.ts"
  );
  const applied = applyFileParameters(config, settings, log),
    path = JSON.stringify(config.configPath);
  if ("error" in applied) refuse(`${path}, ${applied.error}`, EXIT_USAGE);
  if (applied.idle.length > 0) {
    logger.info(`ignored directives in ${path}: ${applied.idle.join(", ")}`);
  }
}

/** Keeps the directory lock from being garbage collected. */
const directoryLocks: DirectoryLock[] = [];

/**
 * Locks the data directory, or exits, and creates the WAL's ring. Returns null without persistence.
 */
function openRing(
  { isPersistent, dataDir, workerCount, fsync, fsyncIntervalMs, cluster }: Config,
): Ring | null {
  if (!isPersistent && cluster === null) return null;
  const locked = lockDirectory(dataDir);
  if ("error" in locked) refuse(locked.error, EXIT_ENVIRONMENT);
  directoryLocks.push(locked.ok);
  const wanted = Math.max(RING_BYTES_MIN, workerCount * RING_BYTES_PER_WORKER);
  const ring = new Ring(createRingMemory(2 ** Math.ceil(Math.log2(wanted))));
  // In a cluster, a sync is a commit to the replication log.
  const policy = cluster === null ? fsync : "always";
  ring.fsync = FSYNC_NAMES.indexOf(policy);
  ring.intervalMs = fsyncIntervalMs;
  ring.compactBytesMin = COMPACT_BYTES_MIN;
  ring.compactPercent = COMPACT_PERCENT;
  return ring;
}

function spawnThread(
  entry: "worker_thread" | "wal_thread" | "snapshot_thread" | "cluster_thread" | "disk_thread",
  name: string,
): Worker {
  return new Worker(new URL(`./threads/${entry}${EXTENSION}`, import.meta.url), {
    type: "module",
    name,
  });
}

/** Returns the RDB file to import if the data directory has one and no data of its own, or null. */
function planImport({ dataDir, fileParameters }: Config, logger: Logger): string | null {
  const named = (name: string, usual: string) =>
    fileParameters.findLast((each) => each.name === name)?.text ?? usual;
  const appendOnly = [
    named("appenddirname", "appendonlydir"),
    named("appendfilename", "appendonly.aof"),
  ];
  let plan: ImportPlan;
  try {
    plan = beginImport(dataDir, { dump: named("dbfilename", "dump.rdb"), appendOnly });
  } catch (error) {
    refuse(`--data-dir ${dataDir} cannot be used: ${(error as Error).message}`, EXIT_ENVIRONMENT);
  }
  if (plan === null || plan.obstacle === null) return plan?.path ?? null;
  logger.warning(notImportedWarning(plan.path, plan.obstacle));
  return null;
}

/** Imports the file and writes the first snapshot. Only then is the server ready. */
async function runImport(
  path: string,
  { dataDir }: Config,
  supervisor: Supervisor,
  log: LogThreads,
  logger: Logger,
): Promise<void> {
  logger.info(`importing ${path}`);
  const { keys, skipped, error } = await supervisor.importFile(path),
    failure = await log.snapshot();
  if (failure !== null) {
    return supervisor.fail(`cannot write a snapshot of ${path}: ${failure}`, EXIT_ENVIRONMENT);
  }
  endImport(dataDir);
  if (error === null) {
    logger.info(`imported ${counted(keys, "key")} from ${path}, which is no longer used`);
    for (const line of skipped) logger.warning(`${path}: ${line.trim()}`);
  } else logger.warning(notImportedWarning(path, error));
  supervisor.loaded();
}

/**
 * Returns the rules of the ACL file or of the config file's `user` lines, or null. Exits if the
 * file cannot be read.
 */
function readUsers(
  { userFile: path, fileUsers, requirepass, isPasswordOverriding }: Config,
): string | null {
  if (fileUsers.length > 0) {
    const rules = configuredRules(fileUsers);
    return isPasswordOverriding ? withDefaultPassword(rules, requirepass) : rules;
  }
  if (path === null) return null;
  const read = readUserFile(path);
  if ("error" in read) refuse(read.error, EXIT_ENVIRONMENT);
  return read.ok;
}

/** Claims an additional port on the same hosts as the main port, or exits. */
async function claimPort(
  claims: PortClaims,
  flag: FlagName,
  port: number | null,
  hosts: readonly string[],
): Promise<number | null> {
  if (port === null) return null;
  const probed = await claims.claim(hosts, port, `--${flag}`);
  if ("error" in probed) refuse(probed.error, EXIT_ENVIRONMENT);
  return probed.ok.port;
}

function reserveMemory(
  config: Config,
  reservation: Reservation,
  ringBytes: number,
  disk: StoreOptions["disk"],
): Pick<StartMessage, "storeMemory" | "metricsMemory" | "messagesMemory" | "searchMemory"> {
  try {
    return {
      storeMemory: createStoreMemory({ ...storeOptions(config, reservation), ringBytes, disk }),
      metricsMemory: createMetricsMemory(config.workerCount),
      messagesMemory: createMessagesMemory(config.maxmemoryBytes),
      searchMemory: createIndexMemory(config.maxmemoryBytes),
    };
  } catch (error) {
    // V8 throws a RangeError when the system grants no address space.
    if (!(error instanceof RangeError)) throw error;
    refuse(reservationError(reservation, reservationBytes(config, reservation)), EXIT_ENVIRONMENT);
  }
}

function createRunId(): string {
  const bytes = crypto.getRandomValues(new Uint8Array(20));
  return Array.from(bytes, (byte) => byte.toString(16).padStart(2, "0")).join("");
}

/**
 * Logs an uncaught error in one line, and exits with a code that distinguishes bugs from misuse.
 */
function exitOnUncaughtError(error: unknown): void {
  const text = error instanceof Error ? `${error.name}: ${error.message}` : String(error);
  const denied = error instanceof Deno.errors.NotCapable;
  logFatal(text);
  exit(denied ? EXIT_ENVIRONMENT : EXIT_BROKEN_INVARIANT);
}

addEventListener("unhandledrejection", (event) => {
  event.preventDefault();
  exitOnUncaughtError(event.reason);
});
addEventListener("error", (event) => {
  event.preventDefault();
  exitOnUncaughtError(event.error ?? event.message);
});

/** Runs a subcommand other than `serve`, and exits. */
async function runClientTool(): Promise<void> {
  // For `setNoDelayOnPort()`.
  bindLibc();
  revokeFfi();
  const { HELP_COLUMNS, runTool } = await import(
    "./cli/tools.ts"
  );
  const end = await runTool(Deno.args, {
    print: writeStdout,
    columns: terminalColumns() ?? HELP_COLUMNS,
    progress: isTerminal() ? (line) => writeStderr(`\r\x1b[K${line}`) : null,
  });
  if (end.error !== undefined) refuse(end.error, end.exitCode);
  Deno.exit(end.exitCode);
}

const run = TOOLS.includes(Deno.args[0]) ? runClientTool : serve;
run().catch(exitOnUncaughtError);
