// Opens a worker's listeners: TCP, HTTP, the model proxy, the Unix socket and TLS.
import type { Config } from "../config/config.ts";
import type { Settings } from "../config/settings.ts";
import type { Logger } from "../process/logger.ts";
import { acceptsHttpAndTls, acceptsTcp } from "../runtime/shared_port.ts";
import type { HttpServer } from "./http/http_server.ts";
import type { TcpServer } from "./tcp/tcp_server.ts";
import { TlsFiles } from "./tls/tls_files.ts";
import type * as TlsParts from "./tls/tls_ports.ts";

export interface WorkerServers {
  readonly tcp: TcpServer;
  readonly http: HttpServer;
  /** The model proxy's server, or null without `--proxy`. */
  readonly proxy: Pick<HttpServer, "listen" | "closeSecure"> | null;
}

/** Whether a worker listens on the proxy's port. Sequences of recordings are counted by only one. */
export function servesProxy({ recordings }: Config, workerIndex: number): boolean {
  return recordings === null || workerIndex === 0;
}

/** Opens the ports that need no certificate. Returns an error message, or null on success. */
export function openPlainPorts(
  config: Config,
  workerIndex: number,
  { tcp, http, proxy }: WorkerServers,
): string | null {
  const { hosts, port, httpPort, proxyPort, unixSocket, unixSocketMode } = config;
  let place = "";
  try {
    for (const host of hosts) {
      if (port !== null && acceptsTcp(workerIndex)) {
        place = `${host}, port ${port}`;
        tcp.listen(host, port);
      }
      if (!acceptsHttpAndTls(workerIndex)) continue;
      if (httpPort !== null) {
        place = `${host}, HTTP port ${httpPort}`;
        http.listen(host, httpPort);
      }
      if (proxyPort !== null && !config.isProxyTls && servesProxy(config, workerIndex)) {
        place = `${host}, proxy port ${proxyPort}`;
        proxy!.listen(host, proxyPort);
      }
    }
    if (workerIndex === 0 && unixSocket !== null) {
      place = `--unix-socket ${JSON.stringify(unixSocket)}`;
      tcp.listenUnix(unixSocket, unixSocketMode);
    }
    return null;
  } catch (error) {
    return `cannot listen on ${place}: ${(error as Error).message}`;
  }
}

/**
 * Creates the TLS ports without opening them. Returns null, and loads no TLS code, if there are
 * none.
 */
export async function createTlsPorts(
  config: Config,
  workerIndex: number,
  settings: Settings,
  { tcp, http, proxy }: WorkerServers,
  logger: Logger,
): Promise<TlsParts.TlsPorts | null> {
  const files = TlsFiles.of(config);
  if (files === null || !acceptsHttpAndTls(workerIndex)) return null;
  const parts = await import("./tls/tls_ports.ts");
  return new parts.TlsPorts({
    config,
    files,
    keepaliveS: () => settings.tcpKeepaliveS,
    serve: (listener) => tcp.serve(listener),
    serveHttps: (host, port, texts) => {
      if (port !== config.proxyPort) http.listen(host, port, texts);
      else if (servesProxy(config, workerIndex)) proxy!.listen(host, port, texts);
    },
    closeHttps: (host) => [http, proxy].forEach((server) => server?.closeSecure(host)),
    log: (level, text) => logger[level](text),
  });
}
