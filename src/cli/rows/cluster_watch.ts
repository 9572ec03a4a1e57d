// Keeps a cluster's map current during a load. It polls, because a frozen primary causes no error.
import { sleep } from "../../runtime/sleep.ts";
import type { Endpoint } from "../client/connection.ts";
import type { ClusterMap } from "../transfer/cluster_map.ts";

const POLL_MS = 250;
const REPLY_MS_MAX = 1000;

export class ClusterWatch implements Disposable {
  /** It is replaced only when a slot has another primary. */
  map: ClusterMap;
  readonly #onChange: () => void;
  #isStopped: boolean = false;

  constructor(seed: Endpoint, map: ClusterMap, onChange: () => void) {
    this.map = map;
    this.#onChange = onChange;
    this.#poll(new Set([seed, ...map.nodes]));
  }

  [Symbol.dispose](): void {
    this.#isStopped = true;
  }

  /** Asks the nodes in turn, since any one of them may be cut off. */
  async #poll(nodes: Set<Endpoint>): Promise<void> {
    while (true) {
      for (const node of nodes) {
        await sleep(POLL_MS);
        if (this.#isStopped) return;
        const read = await this.map.reread(node, REPLY_MS_MAX).catch(() => null);
        if (read === null || !read.isComplete) continue;
        for (const other of read.nodes) nodes.add(other);
        if (read.owners.every((owner, slot) => owner === this.map.owners[slot])) continue;
        this.map = read;
        this.#onChange();
      }
    }
  }
}
