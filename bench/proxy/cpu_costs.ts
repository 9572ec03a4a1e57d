// The CPU time and memory of hits, misses and tokens in mayfly's proxy and in its peers.
import { setTimeout as sleep } from "node:timers/promises";
import { answerInDecimals } from "../../tests/support/proxy/decimal_vectors.ts";
import type { MockModel } from "../../tests/support/proxy/mock_model.ts";
import {
  CHAT,
  chat,
  EMBEDDINGS,
  type ProxyClient,
} from "../../tests/support/proxy/proxy_client.ts";
import { median } from "../peers/report/statistics.ts";
import { compactedCpuUs } from "../peers/servers/compaction.ts";
import { processRssBytes } from "../peers/servers/process_cpu.ts";
import { batchOf, runLoad, UNIQUE } from "./load.ts";
import { mayflyTarget, type Target } from "./peer_proxies.ts";

/** The number of words in an answer of about 2 KB. */
export const WORDS = 150;
const TOKENS = 100;
const TOKEN_MS = 20;
/** Hits on entries from an earlier part of the run are checked and audited, which calls the model. */
const CALLS_PER_HIT_MAX = 0.05;

type Workload = readonly [name: string, kind: "hit" | "call", request: object, clients: number];

const WORKLOADS: readonly Workload[] = [
  ["a hit of 2 KB", "hit", chat("Question"), 32],
  ["a hit with a prompt of 50 KB", "hit", chat('a "quoted" line of text\n'.repeat(1850)), 32],
  ["100 cached embeddings in base64", "hit", batchOf(100), 8],
  ["a request that passes through", "call", chat("Question", { temperature: 1 }), 32],
  ["a miss that is stored", "call", chat(UNIQUE), 32],
  ["a token that passes through", "call", chat("Question", { temperature: 1, stream: true }), 100],
  ["a token of a miss", "call", chat(UNIQUE, { stream: true }), 100],
];

/** The proxy stores base64 as it arrives. It packs decimals, and prints them again for each hit. */
const VECTOR_WORKLOADS: readonly Workload[] = [
  ["100 vectors in base64", "hit", batchOf(100), 8],
  ["100 vectors in decimals", "hit", { ...batchOf(100), encoding_format: "float" }, 8],
];

interface Plan {
  readonly folder: string;
  readonly rounds: number;
  readonly seconds: number;
}

/** Compares the hits on packed vectors with those on base64. */
export async function measureVectors(
  model: MockModel,
  proxy: ProxyClient,
  peers: readonly Target[],
  plan: Plan,
): Promise<void> {
  const { behave } = model;
  // nginx adds a prefix to the path.
  model.behave = (call) =>
    call.json.encoding_format === "float"
      ? answerInDecimals({ ...call, url: EMBEDDINGS })
      : behave(call);
  await measureCpu(model, proxy, peers, plan, VECTOR_WORKLOADS);
  model.behave = behave;
}

export async function measureCpu(
  model: MockModel,
  proxy: ProxyClient,
  peers: readonly Target[],
  { folder, rounds, seconds }: Plan,
  workloads: readonly Workload[] = WORKLOADS,
): Promise<void> {
  const all = [mayflyTarget(proxy.url, proxy.server.pid), ...peers];
  model.eventMs = TOKEN_MS;
  model.recordsCalls = false;
  for (const { name, pid } of all) console.log(`At the start, ${name}: ${memoryOf(pid)}`);
  for (const [name, kind, request, clients] of workloads) {
    const path = "input" in request ? EMBEDDINGS : CHAT;
    const targets = all.filter(({ cachesEmbeddings }) => cachesEmbeddings || path === CHAT);
    const isStreamed = "stream" in request;
    // wrk counts only complete answers, and a stream takes two seconds.
    const runS = isStreamed ? seconds + 4 : seconds;
    model.wordCount = isStreamed ? TOKENS : WORDS;
    const costsUs = targets.map((): number[] => []);
    const memories: string[] = [];
    // The first round fills the caches, and warms up the JIT compiler.
    for (let round = -1; round < rounds; round++) {
      for (const [i, target] of targets.entries()) {
        const url = (kind === "hit" ? target.cachingUrl : target.url) + path;
        const port = i === 0 ? proxy.server.port : undefined;
        const beforeUs = await compactedCpuUs(target.pid, port);
        const callsBefore = model.callCount;
        const { count } = await runLoad(folder, url, request, clients, runS);
        memories[i] = memoryOf(target.pid);
        const cpuUs = await compactedCpuUs(target.pid, port) - beforeUs;
        // Let the streams end that wrk has left.
        if (isStreamed) await sleep(TOKENS * TOKEN_MS);
        if (round < 0) continue;
        const calls = model.callCount - callsBefore;
        if (kind === "hit" ? calls > CALLS_PER_HIT_MAX * count : calls < count) {
          throw new Error(`${target.name} made ${calls} calls for ${count} times ${name}`);
        }
        costsUs[i].push(cpuUs / (isStreamed ? TOKENS : 1) / count);
      }
    }
    targets.forEach((target, i) => {
      const ratio = median(costsUs[0].map((us, round) => us / costsUs[i][round]));
      const compared = i === 0 ? "" : `; mayfly takes ${ratio.toPrecision(2)} of that CPU`;
      const cpu = `${median(costsUs[i]).toFixed(1)} µs`;
      console.log(`CPU for ${name}, ${target.name}: ${cpu}, ${memories[i]}${compared}`);
    });
  }
  model.eventMs = 0;
  model.recordsCalls = true;
}

function memoryOf(pid: number): string {
  return `${Math.round(processRssBytes(pid) / 1e6)} MB resident`;
}
