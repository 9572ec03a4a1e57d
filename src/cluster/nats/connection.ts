// Connects to the NATS servers that --cluster names.
import { connect, credsAuthenticator, type NatsConnection } from "@nats-io/transport-node";
import type { Config } from "../../config/config.ts";

/** Per server, after which the next one is tried. */
const CONNECT_TIMEOUT_MS = 5000;

/** The servers' addresses without credentials, for messages. */
export function hostsOf({ cluster }: Config): string {
  return cluster!.map((url) => new URL(url).host).join(", ");
}

/** `credentials` is the content of a `.creds` file. Throws if no server accepts the connection. */
export function connectNats(
  config: Config,
  credentials: Uint8Array | null,
): Promise<NatsConnection> {
  const servers = config.cluster!;
  return connect({
    servers: servers.map((url) => new URL(url).host),
    ...loginOf(servers[0]!),
    ...credentials === null ? {} : { authenticator: credsAuthenticator(credentials) },
    ...servers[0]!.startsWith("tls:") ? { tls: {} } : {},
    name: `mayfly ${config.clusterName}`,
    maxReconnectAttempts: -1,
    reconnectTimeWait: 250,
    pingInterval: 5000,
    timeout: CONNECT_TIMEOUT_MS,
  });
}

/** The user and password, or the token, in a URL. */
function loginOf(url: string): { user?: string; pass?: string; token?: string } {
  const { username, password } = new URL(url);
  if (username === "") return {};
  const user = decodeURIComponent(username);
  return password === "" ? { token: user } : { user, pass: decodeURIComponent(password) };
}
