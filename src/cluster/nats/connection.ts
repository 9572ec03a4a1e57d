// Connects to the NATS servers that --cluster names, and logs what happens to the connection.
import type { Readable } from "node:stream";
import {
  type Authenticator,
  connect,
  credsAuthenticator,
  type NatsConnection,
  type NodeConnectionOptions,
  PermissionViolationError,
  type Server,
  TimeoutError,
  type TlsOptions,
} from "@nats-io/transport-node";
import type { Config } from "../../config/config.ts";
import type { NatsErrorLog } from "./error_log.ts";
import { LEADER_ELECTED } from "./subjects.ts";

/** The timeout per server, after which the next one is tried. */
const CONNECT_TIMEOUT_MS = 5000;
const CONNECT_ATTEMPTS = 3;
/** Long, because the client library leaves the socket of a first attempt open after a timeout. */
const PROBE_TIMEOUT_MS = 60_000;

/** How a connection was opened, and the server that its next attempt should try. */
interface Dialing {
  readonly options: NodeConnectionOptions;
  nextServer: string | null;
}

const dialings = new WeakMap<NatsConnection, Dialing>();

export interface ConnectionOptions {
  readonly config: Config;
  readonly errors: NatsErrorLog;
  /** Throws if the file cannot be read. */
  readFile(path: string): Uint8Array;
  info(text: string): void;
}

/** The servers' addresses without credentials, for messages. */
export function hostsOf({ cluster }: Config): string {
  return cluster!.map((url) => new URL(url).host).join(", ");
}

/** Throws if no server accepts the connection. Once connected, it reconnects for ever. */
export async function connectNats(options: ConnectionOptions): Promise<NatsConnection> {
  const { config } = options, servers = config.cluster!, tls = tlsOf(config);
  const hosts = servers.map((url) => new URL(url).host);
  const common: NodeConnectionOptions = {
    servers: hosts,
    ...loginOf(servers[0]!),
    ...config.clusterCredentials === null ? {} : { authenticator: authenticatorOf(options) },
    ...tls === null ? {} : { tls },
    name: `mayfly ${config.clusterName}`,
    maxReconnectAttempts: -1,
    ignoreAuthErrorAbort: true,
    reconnectTimeWait: 250,
    pingInterval: 5000,
    timeout: CONNECT_TIMEOUT_MS,
    // A stack trace for each request would double the cost of an append.
    noAsyncTraces: true,
  };
  const dialing: Dialing = { options: common, nextServer: null };
  const connection = await connectWithRetries({
    ...common,
    reconnectToServer: (pool) => chooseServer(pool, dialing),
  });
  dialings.set(connection, dialing);
  // The client library forgets the servers that were down during its first attempt.
  const known = connection.getServers();
  if (known.filter(({ gossiped }) => !gossiped).length < hosts.length) {
    const listed = known.filter(({ gossiped }) => gossiped).map(({ listen }) => listen);
    connection.setServers([...new Set([...hosts, ...listed])]);
  }
  void logStatus(connection, options);
  return connection;
}

/**
 * Returns the requested server, or else the one that was tried longest ago. The client library's own
 * order can begin with the server that has just failed.
 */
function chooseServer(pool: readonly Server[], dialing: Dialing): Server {
  const requested = pool.find(({ listen }) => listen === dialing.nextServer);
  dialing.nextServer = null;
  return requested ?? pool.reduce((a, b) => a.lastConnect <= b.lastConnect ? a : b);
}

/** Reconnects to the server, or to the next one if it is null. Does nothing while disconnected. */
export function moveConnection(connection: NatsConnection, server: string | null): void {
  const dialing = dialings.get(connection);
  if (dialing === undefined || connection.info === undefined) return;
  dialing.nextServer = server;
  // `reconnect()` would first wait for the unsent bytes, which a frozen server never takes.
  socketOf(connection)?.destroy();
}

/** Returns the connection's socket, to which the client library offers no public access. */
export function socketOf(connection: NatsConnection): Readable | undefined {
  const { protocol } = connection as unknown as { protocol: { transport: { socket?: Readable } } };
  return protocol.transport.socket;
}

/** Opens a connection to one of the servers of `main`, with the same login. It never reconnects. */
export function connectForProbe(
  main: NatsConnection,
  { listen, tlsName }: Server,
): Promise<NatsConnection> {
  const options = dialings.get(main)?.options;
  // The certificate of a server that was discovered by its IP address is checked against a name.
  const tls = options?.tls && tlsName ? { ...options.tls, servername: tlsName } : null;
  return connect({
    ...options,
    ...tls && { tls },
    servers: listen,
    reconnect: false,
    ignoreClusterUpdates: true,
    timeout: PROBE_TIMEOUT_MS,
  });
}

/**
 * Retries after a timeout, which may only mean that a machine is busy, as when all servers start at
 * once.
 */
async function connectWithRetries(options: NodeConnectionOptions): Promise<NatsConnection> {
  for (let attempt = 1;; attempt++) {
    try {
      return await connect(options);
    } catch (error) {
      if (!(error instanceof TimeoutError) || attempt === CONNECT_ATTEMPTS) throw error;
    }
  }
}

async function logStatus(
  connection: NatsConnection,
  { errors, info }: ConnectionOptions,
): Promise<void> {
  for await (const status of connection.status()) {
    if (status.type === "error") {
      if (!isOptionalSubject(status.error)) errors.report("use the connection", status.error);
    } else if (status.type === "reconnect") info(`NATS: connected to ${status.server}`);
    else if (status.type === "disconnect") {
      errors.report(`reach ${status.server}`, "the connection was lost; reconnecting");
    } else if (status.type === "staleConnection") {
      errors.report("use the connection", "the server does not answer pings");
    }
  }
}

/** Whether the account lacks a permission that a node can do without. */
function isOptionalSubject(error: Error): boolean {
  return error instanceof PermissionViolationError && error.subject.startsWith(LEADER_ELECTED);
}

/** Calls `listener` whenever the connection has been replaced, until it is closed. */
export async function onReconnect(connection: NatsConnection, listener: () => void): Promise<void> {
  for await (const { type } of connection.status()) if (type === "reconnect") listener();
}

/**
 * Returns an authenticator that reads the credentials file for each connection attempt, so that
 * they can be rotated without a restart.
 */
function authenticatorOf({ config, errors, readFile }: ConnectionOptions): Authenticator {
  const path = config.clusterCredentials!;
  let credentials = readFile(path);
  return (nonce) => {
    try {
      const read = readFile(path), login = credsAuthenticator(read)(nonce);
      credentials = read;
      return login;
    } catch (error) {
      errors.report(`read the credentials in ${path}`, error);
      return credsAuthenticator(credentials)(nonce);
    }
  };
}

/**
 * Returns the TLS options, or null without TLS. The client library reads the files again for each
 * connection attempt.
 */
function tlsOf(config: Config): TlsOptions | null {
  const { clusterTlsCaFile: caFile, clusterTlsCertFile: certFile } = config;
  if (caFile === null && certFile === null && !config.cluster![0]!.startsWith("tls:")) return null;
  return {
    ...caFile === null ? {} : { caFile },
    ...certFile === null ? {} : { certFile, keyFile: config.clusterTlsKeyFile! },
  };
}

/** The user and password, or the token, in a URL. */
function loginOf(url: string): { user?: string; pass?: string; token?: string } {
  const { username, password } = new URL(url);
  if (username === "") return {};
  const user = decodeURIComponent(username);
  return password === "" ? { token: user } : { user, pass: decodeURIComponent(password) };
}
