// The server log line that announces the server's addresses once it is ready.
import { counted } from "../config/counted.ts";
import type { Config } from "../config/config.ts";
import { isLoopback } from "../config/loopback.ts";
import { formatMemorySize } from "../config/memory_size.ts";
import { hostAndPort } from "./port_probe.ts";

/**
 * Returns a line such as `ready: 127.0.0.1:6379, HTTP on port 7171, 1 worker, maxmemory 11.7 GiB,
 * dashboard http://127.0.0.1:7171/`. The URL comes last, because terminals turn it into a link.
 */
export function readyLine(config: Config): string {
  const { hosts, port, httpPort, tlsPort, httpsPort, unixSocket } = config;
  const { workerCount, maxmemoryBytes } = config, dashboardPort = httpPort ?? httpsPort;
  return "ready: " + [
    ...port === null ? [] : hosts.map((host) => hostAndPort(host, port)),
    ...tlsPort === null ? [] : [`TLS on port ${tlsPort}`],
    ...unixSocket === null ? [] : [unixSocket],
    ...httpPort === null ? [] : [`HTTP on port ${httpPort}`],
    ...httpsPort === null ? [] : [`HTTPS on port ${httpsPort}`],
    counted(workerCount, "worker"),
    `maxmemory ${formatMemorySize(maxmemoryBytes)}`,
    ...dashboardPort === null ? [] : [
      `dashboard ${httpPort === null ? "https" : "http"}://${
        hostAndPort(dashboardHost(hosts), dashboardPort)
      }/`,
    ],
  ].join(", ");
}

/** Chooses the host of the dashboard URL, preferring a loopback address. */
function dashboardHost(hosts: readonly string[]): string {
  const host = hosts.find(isLoopback) ?? hosts[0];
  // A browser cannot open a wildcard address.
  return host === "0.0.0.0" ? "127.0.0.1" : host === "::" ? "::1" : host;
}
