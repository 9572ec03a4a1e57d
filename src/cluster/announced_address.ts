// Chooses the addresses at which a node tells clients to reach it.
import type { Config } from "../config/config.ts";
import { hostAndPort, type PortAddresses } from "../process/shared_cluster_state.ts";

const WILDCARD = /^(?:0\.0\.0\.0|[0:]+|\*)$/;
const LOOPBACK = /^(?:127\.|::1$|localhost$)/;

type AddressConfig = Pick<
  Config,
  "clusterAnnounce" | "clusterAnnounceTls" | "hosts" | "port" | "tlsPort" | "httpPort" | "httpsPort"
>;

export interface AnnouncedAddresses {
  /** The main RESP address, which also identifies the node. */
  readonly address: string;
  /** The HTTP address, or null without HTTP. */
  readonly http: string | null;
  readonly ports: PortAddresses;
}

/** Returns the addresses to announce. `findLocalHost` supplies a host to replace a wildcard. */
export async function announcedAddresses(
  config: AddressConfig,
  findLocalHost: () => Promise<string>,
): Promise<AnnouncedAddresses> {
  const { clusterAnnounce, clusterAnnounceTls, hosts, port, tlsPort, httpPort, httpsPort } = config;
  const resolve = async (address: string): Promise<[host: string, port: number]> => {
    const [host, port] = hostAndPort(address);
    return [WILDCARD.test(host) ? await findLocalHost() : host, Number(port)];
  };
  const bound = hosts.find((host) => !LOOPBACK.test(host)) ?? hosts[0];
  const [host, main] = await resolve(clusterAnnounce ?? `${bound}:${port ?? tlsPort ?? 0}`);
  // As in Redis, MOVED has an IPv6 address without brackets.
  const address = `${host}:${main}`, urlHost = host.includes(":") ? `[${host}]` : host;
  // If the announced port is not one of the node's own, it is a port mapping. That may lead to the
  // plain or the TLS port, so it is announced for both.
  const addressOf = (own: number) => main === port || main === tlsPort ? `${host}:${own}` : address;
  const tls = clusterAnnounceTls && (await resolve(clusterAnnounceTls)).join(":");
  const ports = {
    ...port !== null && { plain: addressOf(port) },
    ...tlsPort !== null && { tls: tls ?? addressOf(tlsPort) },
    ...httpsPort !== null && { https: `${urlHost}:${httpsPort}` },
  };
  return { address, http: httpPort === null ? null : `${urlHost}:${httpPort}`, ports };
}
