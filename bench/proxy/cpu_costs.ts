// The CPU time of hits, misses and tokens in mayfly's proxy and in nginx. nginx caches whole answers
// below /hit, keyed by the body, and relays everything else unbuffered.
import { setTimeout as sleep } from "node:timers/promises";
import { findProgram } from "../../tests/support/needs.ts";
import { until } from "../../tests/support/polling.ts";
import type { MockModel } from "../../tests/support/proxy/mock_model.ts";
import {
  CHAT,
  chat,
  EMBEDDINGS,
  type ProxyClient,
} from "../../tests/support/proxy/proxy_client.ts";
import { freePort } from "../../tests/support/servers/server.ts";
import { median } from "../peers/report/statistics.ts";
import { startChild } from "../peers/servers/children.ts";
import { compactedCpuUs } from "../peers/servers/compaction.ts";
import { batchOf, runLoad, UNIQUE } from "./load.ts";

/** A server in front of the model. */
export interface Target {
  readonly name: string;
  readonly url: string;
  readonly pid: number;
}

/** The number of words in an answer of about 2 KB. */
export const WORDS = 150;
const TOKENS = 100, TOKEN_MS = 20;

const WORKLOADS:
  readonly (readonly [name: string, path: string, request: object, clients: number])[] = [
    ["a hit of 2 KB", `/hit${CHAT}`, chat("Question"), 32],
    [
      "a hit with a prompt of 50 KB",
      `/hit${CHAT}`,
      chat('a "quoted" line of text\n'.repeat(1850)),
      32,
    ],
    ["100 cached embeddings", `/hit${EMBEDDINGS}`, batchOf(100), 8],
    ["a request that passes through", CHAT, chat("Question", { temperature: 1 }), 32],
    ["a miss that is stored", CHAT, chat(UNIQUE), 32],
    ["a token that passes through", CHAT, chat("Question", { temperature: 1, stream: true }), 100],
    ["a token of a miss", CHAT, chat(UNIQUE, { stream: true }), 100],
  ];

/** Starts nginx as a caching proxy for `upstream`. Returns null if nginx is not installed. */
export async function startNginx(
  folder: string,
  upstream: string,
): Promise<Target & AsyncDisposable | null> {
  const program = findProgram("nginx");
  if (program === null) return null;
  const port = freePort(), url = `http://127.0.0.1:${port}`;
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
  return { name: "nginx", url, pid, [Symbol.asyncDispose]: end };
}

export async function measureCpu(
  model: MockModel,
  proxy: ProxyClient,
  peers: readonly Target[],
  { folder, rounds, seconds }: { folder: string; rounds: number; seconds: number },
): Promise<void> {
  const targets = [{ name: "mayfly", url: proxy.url, pid: proxy.server.pid }, ...peers];
  model.eventMs = TOKEN_MS;
  model.recordsCalls = false;
  for (const [name, path, request, clients] of WORKLOADS) {
    // wrk counts only complete answers, and a stream takes two seconds.
    const isStreamed = "stream" in request, runS = isStreamed ? seconds + 4 : seconds;
    model.wordCount = isStreamed ? TOKENS : WORDS;
    const costsUs = targets.map((): number[] => []);
    // The first round fills the caches, and warms up the JIT compiler.
    for (let round = -1; round < rounds; round++) {
      for (const [i, { url, pid }] of targets.entries()) {
        const port = i === 0 ? proxy.server.port : undefined;
        const beforeUs = await compactedCpuUs(pid, port);
        const calls = model.callCount;
        const { count } = await runLoad(folder, url + path, request, clients, runS);
        const cpuUs = await compactedCpuUs(pid, port) - beforeUs;
        // Let the streams end that wrk has left.
        if (isStreamed) await sleep(TOKENS * TOKEN_MS);
        if (round < 0) continue;
        if (path.startsWith("/hit") && model.callCount > calls) throw new Error(`${name} missed`);
        costsUs[i].push(cpuUs / (isStreamed ? TOKENS : 1) / count);
      }
    }
    targets.forEach((target, i) => {
      const ratio = median(costsUs[0].map((us, round) => us / costsUs[i][round]));
      const compared = i === 0 ? "" : `; mayfly takes ${ratio.toPrecision(2)} of that`;
      console.log(
        `CPU for ${name}, ${target.name}: ${median(costsUs[i]).toFixed(1)} µs${compared}`,
      );
    });
  }
  model.eventMs = 0;
  model.recordsCalls = true;
}
