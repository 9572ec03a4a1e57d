// Startup warnings about settings that are valid, but are almost certainly not what was meant.
import type { Config } from "./config.ts";
import type { ProxyRoute } from "./proxy_settings.ts";

/** The end of a URL that an SDK adds to its base URL. Names that also suit a gateway are left out. */
const ENDPOINT = new RegExp(
  "(?:/v\\d\\w*)?/(?:(?:chat/)?completions|api/(?:chat|generate|embed|embeddings)|invocations|" +
    "models/[^/]+:\\w+)$|/v\\d\\w*/(?:embeddings|responses|messages|chat|embed|rerank|models)$",
);
/** Azure's SDK adds the deployment too. */
const AZURE_ENDPOINT = /\/openai\/deployments\/[^/]+\/(?:(?:chat\/)?completions|embeddings)$/;

export function likelyMistakes(config: Pick<Config, "proxyRoutes">): string[] {
  return config.proxyRoutes.flatMap(wholeEndpoint);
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
