// The caching proxies that mayfly's is compared with. Each start returns null if the program is not
// on PATH.
import { findProgram } from "../../tests/support/needs.ts";
import { until } from "../../tests/support/polling.ts";
import { freePort } from "../../tests/support/servers/server.ts";
import { startChild } from "../peers/servers/children.ts";

/** A server in front of the model. */
export interface Target {
  readonly name: string;
  readonly url: string;
  /** The base URL of the requests that have to be stored. */
  readonly cachingUrl: string;
  readonly cachesEmbeddings: boolean;
  readonly pid: number;
}

export type PeerProxy = Target & AsyncDisposable;

const RELAY_PLUGINS = `version = 1
[[components]]
kind = "adaptive"
enabled = true
[components.config]
version = 1
[components.config.response_cache]
namespace = "bench"
ttl_seconds = 86400
backend.kind = "in_memory"
`;

export function mayflyTarget(url: string, pid: number): Target {
  return { name: "mayfly", url, cachingUrl: url, cachesEmbeddings: true, pid };
}

/** nginx caches whole answers below /hit, keyed by the body, and relays all others unbuffered. */
export async function startNginx(folder: string, upstream: string): Promise<PeerProxy | null> {
  const program = findProgram("nginx");
  if (program === null) return null;
  const port = freePort();
  const url = `http://127.0.0.1:${port}`;
  const temporary = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"]
    .map((kind) => `${kind}_temp_path ${folder}/${kind};`).join(" ");
  await Deno.writeTextFile(
    `${folder}/nginx.conf`,
    `daemon off; master_process off; pid ${folder}/pid; error_log stderr; events { worker_connections 1000; }
    http {
      access_log off; keepalive_requests 1000000000; ${temporary}
      proxy_cache_path ${folder}/cache keys_zone=answers:64m; client_body_buffer_size 1m;
      proxy_http_version 1.1; proxy_set_header Connection "";
      upstream model { server ${new URL(upstream).host}; keepalive 256; keepalive_timeout 2s; }
      server {
        listen 127.0.0.1:${port};
        location / { proxy_pass http://model; proxy_buffering off; }
        location /hit {
          proxy_buffer_size 64k; proxy_buffers 8 64k;
          proxy_pass http://model; proxy_cache answers; proxy_cache_methods POST;
          proxy_cache_key "$request_uri|$http_authorization|$request_body"; proxy_cache_valid 200 1d;
        }
      }
    }`,
  );
  const { pid, end } = startChild(program, ["-e", "stderr", "-c", `${folder}/nginx.conf`]);
  await until("nginx listens", () => fetch(url).then((answer) => answer.text(), () => null));
  return {
    name: "nginx",
    url,
    cachingUrl: `${url}/hit`,
    cachesEmbeddings: true,
    pid,
    [Symbol.asyncDispose]: end,
  };
}

/** NVIDIA's NeMo Relay caches chat answers at temperature 0, here in memory. */
export async function startRelay(folder: string, upstream: string): Promise<PeerProxy | null> {
  const program = findProgram("nemo-relay");
  if (program === null) return null;
  const address = `127.0.0.1:${freePort()}`;
  const url = `http://${address}`;
  await Deno.writeTextFile(`${folder}/config.toml`, "");
  await Deno.writeTextFile(`${folder}/plugins.toml`, RELAY_PLUGINS);
  // It gets none of the user's keys and settings, and no upstream other than the simulated model.
  const { pid, end } = startChild("env", [
    ...["-i", `HOME=${folder}`, program],
    ...["--bind", address, "--config", `${folder}/config.toml`, "--log-level", "warn"],
    ...["--openai-base-url", `${upstream}/v1`, "--anthropic-base-url", upstream],
    ...["--chatgpt-codex-base-url", upstream],
  ], { cwd: folder });
  await until("NeMo Relay listens", () => fetch(url).then((answer) => answer.bytes(), () => null));
  return {
    name: "nemo-relay",
    url,
    cachingUrl: url,
    cachesEmbeddings: false,
    pid,
    [Symbol.asyncDispose]: end,
  };
}
