// The servers of the inference workloads, and their settings.
import { hasCommand, sendRequests } from "../load/request_loader.ts";
import type { Peer, RunningServer, StartOptions } from "../servers/peers.ts";
import { type Bench, DEFAULT_SETTINGS, withServer } from "../workloads/workload.ts";

/** Returns the peer with every hash as a hash table, which is faster and larger than a listpack. */
function tuned(original: Peer): Peer {
  const peer: Peer = {
    ...original,
    name: `${original.name}-tuned`,
    start: async (options: StartOptions) => {
      const server = await original.start(options);
      await sendRequests(server.port, 1, () => ["CONFIG", "SET", "hash-max-listpack-entries", "0"]);
      return { ...server, peer };
    },
  };
  return peer;
}

/** Returns the RESP servers. For hashes, Redis and Valkey also run tuned. */
export function contenders(bench: Bench, storesHashes: boolean): Peer[] {
  const peers = bench.peers.filter(({ protocol }) => protocol === "resp");
  const tunable = peers.filter(({ name }) => storesHashes && !name.startsWith("mayfly"));
  return [...peers, ...tunable.map(tuned)];
}

/** Returns the peers that have a command. Each is started to find that out. */
export async function withCommand(
  bench: Bench,
  peers: readonly Peer[],
  command: string,
): Promise<Peer[]> {
  const able: Peer[] = [];
  for (const peer of peers) {
    await withServer(bench, peer, command, DEFAULT_SETTINGS, async ({ port }) => {
      if (await hasCommand(port, command)) able.push(peer);
      else bench.say(`${peer.name} is left out, because it has no ${command}`);
    });
  }
  return able;
}

/** Runs `work` while all of the peers are up, at their default settings and with persistence. */
export function withServers(
  bench: Bench,
  peers: readonly Peer[],
  workload: string,
  work: (servers: readonly RunningServer[]) => Promise<void>,
): Promise<void> {
  if (peers.length === 0) return work([]);
  return withServer(bench, peers[0], workload, DEFAULT_SETTINGS, (first) => {
    return withServers(bench, peers.slice(1), workload, (others) => work([first, ...others]));
  });
}
