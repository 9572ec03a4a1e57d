// Startup warnings about settings that are valid, but are almost certainly not what was meant.
import type { Config } from "./config.ts";
import { counted } from "./counted.ts";
import type { ProxyRoute } from "./proxy_settings.ts";

/** A maxmemory below this holds next to no keys, so its number was meant in a larger unit. */
const USEFUL_MAXMEMORY_BYTES_MIN = 100_000;
/** The end of a URL that an SDK adds to its base URL. Names that also suit a gateway are left out. */
const ENDPOINT = new RegExp(
  "(?:/v\\d\\w*)?/(?:(?:chat/)?completions|api/(?:chat|generate|embed|embeddings)|invocations|" +
    "models/[^/]+:\\w+)$|/v\\d\\w*/(?:embeddings|responses|messages|chat|embed|rerank|models)$",
);
/** Azure's SDK adds the deployment too. */
const AZURE_ENDPOINT = /\/openai\/deployments\/[^/]+\/(?:(?:chat\/)?completions|embeddings)$/;

export function likelyMistakes(config: Pick<Config, "maxmemoryBytes" | "proxyRoutes">): string[] {
  return [...missingUnit(config.maxmemoryBytes), ...config.proxyRoutes.flatMap(wholeEndpoint)];
}

function missingUnit(bytes: number): string[] {
  if (bytes >= USEFUL_MAXMEMORY_BYTES_MIN) return [];
  return [
    `maxmemory is only ${counted(bytes, "byte")}, so writes will fail: a size without a unit ` +
    `is in bytes. For megabytes, pass --maxmemory ${bytes}mb`,
  ];
}

function wholeEndpoint({ prefix, url }: ProxyRoute): string[] {
  const { pathname } = new URL(url);
  const [endpoint] = AZURE_ENDPOINT.exec(pathname) ?? ENDPOINT.exec(pathname) ?? [];
  if (endpoint === undefined) return [];
  const base = url.slice(0, -endpoint.length);
  return [
    `--proxy ends with the endpoint ${endpoint}, and the path of each request is added to it: ` +
    `pass --proxy ${prefix === "" ? "" : `${prefix}=`}${base} instead`,
  ];
}
