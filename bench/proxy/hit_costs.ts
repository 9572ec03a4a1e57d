// The CPU time of a cache hit in mayfly's proxy, and in nginx's `proxy_cache` keyed by the body.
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
import { runChild, startChild } from "../peers/servers/children.ts";
import { processCpuUs } from "../peers/servers/process_cpu.ts";

/** A server in front of the model. */
export interface Target {
  readonly name: string;
  readonly url: string;
  readonly pid: number;
}

/** The headers that an SDK typically sends. */
const HEADERS = {
  "content-type": "application/json",
  accept: "application/json",
  authorization: "Bearer fake",
  "user-agent": "OpenAI/Python",
  "x-stainless-retry-count": "0",
};
/** The number of words in an answer of about 2 KB. */
const WORDS = 150;

/** Starts nginx as a caching proxy for `upstream`. Returns null if nginx is not installed. */
export async function startNginx(folder: string, upstream: string): Promise<Target | null> {
  const program = findProgram("nginx");
  if (program === null) return null;
  const port = freePort(), url = `http://127.0.0.1:${port}`;
  const temporary = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"]
    .map((kind) => `${kind}_temp_path ${folder}/${kind};`).join(" ");
  await Deno.writeTextFile(
    `${folder}/nginx.conf`,
    `daemon off; master_process off; pid ${folder}/pid; error_log stderr; events {}
    http {
      access_log off; keepalive_requests 1000000000; ${temporary}
      proxy_cache_path ${folder}/cache keys_zone=answers:1m;
      server {
        listen 127.0.0.1:${port};
        location / {
          proxy_pass ${upstream}; proxy_cache answers; proxy_cache_methods POST;
          proxy_cache_key "$request_uri|$http_authorization|$request_body"; proxy_cache_valid 200 1d;
        }
      }
    }`,
  );
  const { pid } = startChild(program, ["-e", "stderr", "-c", `${folder}/nginx.conf`]);
  await until("nginx listens", () => fetch(url).then((answer) => answer.text(), () => null));
  return { name: "nginx", url, pid };
}

export async function measureHits(
  model: MockModel,
  proxy: ProxyClient,
  peers: readonly Target[],
  { folder, rounds, seconds }: { folder: string; rounds: number; seconds: number },
): Promise<void> {
  const own = { name: "mayfly", url: proxy.url, pid: proxy.server.pid };
  const input = Array.from({ length: 100 }, (_, i) => `Passage ${i}`);
  const batch = { model: "e", input, dimensions: 1536, encoding_format: "base64" };
  model.wordCount = WORDS;
  const workloads = [
    ["a hit of 2 KB", CHAT, chat("Question"), [own, ...peers]],
    ["100 cached embeddings", EMBEDDINGS, batch, [own]],
  ] as const;
  for (const [name, path, request, targets] of workloads) {
    const body = JSON.stringify(request), script = `${folder}/request.lua`;
    const headers = Object.entries(HEADERS).map(([k, v]) => `wrk.headers["${k}"] = "${v}"\n`);
    await Deno.writeTextFile(
      script,
      `wrk.method = "POST"\n${headers.join("")}wrk.body = [==[${body}]==]\n`,
    );
    const costsUs = targets.map((): number[] => []);
    // The first round fills the caches, and warms up the JIT compiler.
    for (let round = -1; round < rounds; round++) {
      for (const [i, { url, pid }] of targets.entries()) {
        const beforeUs = processCpuUs(pid), calls = model.callCount;
        const args = ["-t1", "-c16", `-d${seconds}s`, "--timeout", "10s", "-s", script, url + path];
        const report = await runChild("wrk", args, seconds + 20);
        if (round < 0) continue;
        if (/Non-2xx/.test(report) || model.callCount > calls) {
          throw new Error(`Not all hits: ${report}`);
        }
        costsUs[i].push(
          (processCpuUs(pid) - beforeUs) / Number(/(\d+) requests in/.exec(report)![1]),
        );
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
}
