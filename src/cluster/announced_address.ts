// Chooses the addresses at which a node tells clients to reach it.
import type { Config } from "../config/config.ts";
import { hostAndPort } from "../process/shared_cluster_state.ts";

const WILDCARD = /^(?:0\.0\.0\.0|[0:]+|\*)$/;

type AddressConfig = Pick<Config, "clusterAnnounce" | "hosts" | "port" | "tlsPort" | "httpPort">;

/** Returns the RESP and HTTP addresses. `findLocalHost` supplies a host to replace a wildcard. */
export async function announcedAddresses(
  { clusterAnnounce, hosts, port: plainPort, tlsPort, httpPort }: AddressConfig,
  findLocalHost: () => Promise<string>,
): Promise<{ address: string; http: string | null }> {
  const [given, port] = hostAndPort(clusterAnnounce ?? `${hosts[0]}:${plainPort ?? tlsPort ?? 0}`);
  const host = WILDCARD.test(given) ? await findLocalHost() : given;
  const urlHost = host.includes(":") ? `[${host}]` : host;
  // As in Redis, MOVED has an IPv6 address without brackets.
  return { address: `${host}:${port}`, http: httpPort === null ? null : `${urlHost}:${httpPort}` };
}
