// The README's results: commands, an empty server's memory and the proxy, with mayfly at its default settings.
import { missingPrograms } from "../../../tests/support/needs.ts";
import { MockModel } from "../../../tests/support/proxy/mock_model.ts";
import { CHAT, chat } from "../../../tests/support/proxy/proxy_client.ts";
import { WORDS } from "../../proxy/cpu_costs.ts";
import { HEADERS, runLoad, UNIQUE } from "../../proxy/load.ts";
import { startNginx } from "../../proxy/peer_proxies.ts";
import { freePort, type Peer } from "../servers/peers.ts";
import { runScenarios } from "./headline_workload.ts";
import { type Scenario, SCENARIOS } from "./scenarios.ts";
import {
  type Bench,
  DEFAULT_SETTINGS,
  quietRssBytes,
  withServer,
  type WorkloadGroup,
} from "./workload.ts";

const GROUP = "defaults";
/** The hits that a proxy serves before it counts as warm, if a run lasts at least a second. */
const WARM_UP_HITS = 100_000;
const NAMES = ["get", "set", "get-pipeline", "set-pipeline", "get-4kb", "set-4kb", "set-1mb"];
const COMMANDS: readonly Scenario[] = SCENARIOS.filter(({ name }) => NAMES.includes(name))
  .map((scenario) => ({
    ...scenario,
    name: `${GROUP} ${scenario.name}`,
    server: DEFAULT_SETTINGS,
  }));

export const DEFAULTS_GROUP: WorkloadGroup = {
  name: GROUP,
  summary: "mayfly at its default settings, against AOF everysec and nginx's proxy_cache",
  run: async (bench) => {
    const peers = bench.peers.filter(({ protocol }) => protocol === "resp");
    await runScenarios(bench, GROUP, COMMANDS);
    for (let run = 1; run <= bench.sizes.runs; run++) {
      // Most of this time is spent waiting, so the servers run at once.
      await Promise.all(peers.map((peer) => measureMemory(bench, peer, run)));
    }
    const mayfly = peers.find(({ name }) => name === "mayfly");
    const missing = missingPrograms(["wrk", "nginx"]);
    if (missing.length > 0) bench.say(`The proxy is left out without ${missing.join(" and ")}`);
    else if (mayfly !== undefined) await measureProxy(bench, mayfly);
  },
};

function measureMemory(bench: Bench, peer: Peer, run: number): Promise<void> {
  const workload = `${GROUP} memory`, { sizes } = bench;
  return withServer(bench, peer, workload, DEFAULT_SETTINGS, async (server) => {
    const figures = { emptyRssBytes: await quietRssBytes(server, sizes) };
    bench.record({ run, group: GROUP, workload, server: peer.name, driver: "generator", figures });
  });
}

/** Measures hits, and misses that both proxies store, in front of a model that answers at once. */
async function measureProxy(bench: Bench, mayfly: Peer): Promise<void> {
  await using model = await MockModel.start();
  model.recordsCalls = false;
  model.wordCount = WORDS;
  const { runs, clients } = bench.sizes, proxy = { upstream: model.url, port: freePort() };
  // wrk accepts only whole seconds.
  const seconds = Math.ceil(bench.sizes.seconds);
  await withServer(bench, mayfly, `${GROUP} proxy`, { ...DEFAULT_SETTINGS, proxy }, async () => {
    const folder = await Deno.makeTempDir({ dir: bench.scratchDir });
    await using nginx = await startNginx(folder, model.url);
    const urls = { mayfly: `http://127.0.0.1:${proxy.port}`, nginx: nginx!.url };
    for (const [server, url] of Object.entries(urls)) {
      const request = chat("Question");
      const load = () => runLoad(folder, `${url}/hit${CHAT}`, request, clients, seconds);
      const init = { method: "POST", headers: HEADERS, body: JSON.stringify(request) };
      await (await fetch(`${url}/hit${CHAT}`, init)).bytes();
      const { count, ...figures } = await load();
      const workload = `${GROUP} proxy-hit-cold`;
      bench.record({ run: 1, group: GROUP, workload, server, driver: "wrk", figures });
      let hits = count;
      while (bench.sizes.seconds >= 1 && hits < WARM_UP_HITS) hits += (await load()).count;
    }
    for (const [outcome, prompt] of [["hit", "Question"], ["miss", UNIQUE]]) {
      const workload = `${GROUP} proxy-${outcome}`;
      // Run 0 warms up the JIT compiler for this outcome.
      for (let run = 0; run <= runs; run++) {
        for (const [server, url] of Object.entries(urls)) {
          const callsBefore = model.callCount;
          const { count, ...figures } = await runLoad(
            folder,
            `${url}/hit${CHAT}`,
            chat(prompt),
            clients,
            seconds,
          );
          if (run === 0) continue;
          const calls = model.callCount - callsBefore;
          if (outcome === "hit" ? calls > 0 : calls < count) {
            bench.fail(server, workload, `${count} requests made ${calls} model calls`);
          }
          bench.record({ run, group: GROUP, workload, server, driver: "wrk", figures });
        }
      }
    }
  });
}
