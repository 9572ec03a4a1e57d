// Predictions, rows of features and embeddings: speed and capacity, with persistence on.
import { freePort, type Peer, type RunningServer } from "../servers/peers.ts";
import {
  type Bench,
  DEFAULT_SETTINGS,
  measured,
  type Sample,
  withServer,
  type WorkloadGroup,
} from "../workloads/workload.ts";
import { measureCapacity } from "./capacity.ts";
import { contenders, withCommand, withServers } from "./contenders.ts";
import { proxyFill, startEmbeddingModel, textFill } from "./decimal_fill.ts";
import { type Fill, itemFill, runOperation } from "./item_load.ts";
import {
  embeddings,
  featureRows,
  type ItemKind,
  type Operation,
  predictions,
  ROW_WIDTHS,
  rowsWithFieldTtls,
} from "./items.ts";

const DRIVER = "generator";

export const SERVING_GROUPS: readonly WorkloadGroup[] = [
  {
    name: "predictions",
    summary: "SET with a TTL and GET of 64 bytes, 16 requests per batch; capacity",
    run: async (bench) => {
      const peers = contenders(bench, false);
      await measureKind(bench, peers, "predictions", predictions(), bench.sizes.manyKeys);
    },
  },
  {
    name: "features",
    summary: "HSET and HMGET on rows of 10, 50 and 200 features, 16 requests per batch, also " +
      "against peers with hash-max-listpack-entries 0; capacity",
    run: async (bench) => {
      const peers = contenders(bench, true);
      for (const width of ROW_WIDTHS) {
        await measureKind(bench, peers, "features", featureRows(width), bench.sizes.hashes);
      }
    },
  },
  {
    name: "field_ttls",
    summary: "HSETEX and HMGET on rows of 50 features, of which 10 have a TTL, 16 requests per " +
      "batch, also against peers with hash-max-listpack-entries 0; capacity",
    run: async (bench) => {
      const peers = await withCommand(bench, contenders(bench, true), "HSETEX");
      await measureKind(bench, peers, "field_ttls", rowsWithFieldTtls(50), bench.sizes.hashes);
    },
  },
  {
    name: "embeddings",
    summary: "32 SETs per batch and MGET of 32 vectors of 768 float32; capacity, also for " +
      "vectors that reach the proxy as decimals",
    run: async (bench) => {
      const peers = contenders(bench, false);
      await measureKind(bench, peers, "embeddings", embeddings(), bench.sizes.hashes);
      await measureDecimals(bench);
    },
  },
];

async function measureKind(
  bench: Bench,
  peers: readonly Peer[],
  group: string,
  kind: ItemKind,
  keyCount: number,
): Promise<void> {
  await withServers(bench, peers, group, async (servers) => {
    for (const { port } of servers) await itemFill(port, kind)((count) => count < keyCount);
    for (const operation of kind.operations) {
      await measureOperation(bench, group, servers, operation, keyCount);
    }
  });
  await recordCapacities(bench, group, kind.name, peers, ({ port }) => itemFill(port, kind));
}

/** Warms up every server, and then lets them take turns. */
async function measureOperation(
  bench: Bench,
  group: string,
  servers: readonly RunningServer[],
  operation: Operation,
  keyCount: number,
): Promise<void> {
  const { clients, runs, warmSeconds, seconds } = bench.sizes;
  const workload = `${group} ${operation.name}`;
  const measure = async (server: RunningServer, seconds: number): Promise<Sample["figures"]> => {
    const load = { clients, keyCount, seconds };
    const [result, used] = await measured(server, () => runOperation(server.port, operation, load));
    return {
      throughputPerS: result.latencies.total / result.seconds,
      latencyUsP99: result.latencies.percentileUs(0.99),
      cpuUsPerOp: used.cpuUs / result.latencies.total,
    };
  };
  for (let run = 0; run <= runs; run++) {
    for (const server of servers) {
      const { name } = server.peer;
      try {
        const figures = await measure(server, run === 0 ? warmSeconds : seconds);
        if (run > 0) bench.record({ run, group, workload, server: name, driver: DRIVER, figures });
      } catch (error) {
        bench.fail(name, workload, error);
      }
    }
  }
}

/** Fills a new instance of each server, once. They run together, because no time is measured. */
async function recordCapacities(
  bench: Bench,
  group: string,
  name: string,
  peers: readonly Peer[],
  fillOf: (server: RunningServer) => Fill,
): Promise<void> {
  const workload = `${group} memory ${name}`;
  const samples: Sample[] = [];
  await Promise.all(peers.map((peer, index) => {
    return withServer(bench, peer, workload, DEFAULT_SETTINGS, async (server) => {
      const figures = await measureCapacity(server, fillOf(server), bench.sizes);
      samples[index] = { run: 1, group, workload, server: peer.name, driver: DRIVER, figures };
    });
  }));
  samples.forEach((sample) => bench.record(sample));
}

/** mayfly runs as the model's proxy. The peers store the model's text. */
async function measureDecimals(bench: Bench): Promise<void> {
  await using model = await startEmbeddingModel();
  const proxyPorts = new Map<string, number>();
  const peers = contenders(bench, false).map((peer): Peer => {
    if (!peer.name.startsWith("mayfly")) return peer;
    const proxy = { upstream: model.url, port: freePort() };
    proxyPorts.set(peer.name, proxy.port);
    return { ...peer, start: (options) => peer.start({ ...options, proxy }) };
  });
  await recordCapacities(bench, "embeddings", "decimals", peers, ({ peer, port }) => {
    const proxyPort = proxyPorts.get(peer.name);
    return proxyPort === undefined ? textFill(port) : proxyFill(proxyPort);
  });
}
