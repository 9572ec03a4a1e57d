// A thread that reads ordered trees without a lock while another changes them. It checks that the
// ranks and counts within each validated read agree.
import type { StoreMemory } from "../../src/store/store.ts";
import { NumberTrees } from "../support/store/number_trees.ts";
import { randomFrom, StoreAccess } from "../support/store/store_access.ts";

export interface TreeTask {
  readonly memory: StoreMemory;
  readonly seed: number;
  readonly durationMs: number;
}

export interface TreeReport {
  reads: number;
  /** Descriptions of the first few violations. */
  offences: string[];
}

const OFFENCES_MAX = 5;
const LEAVES_WALKED = 3;

const scope = self as unknown as {
  onmessage: (event: MessageEvent<TreeTask>) => void;
  postMessage(message: TreeReport): void;
};

scope.onmessage = ({ data: { memory, seed, durationMs } }) => {
  const access = new StoreAccess(memory), { store } = access, trees = new NumberTrees(access);
  const random = randomFrom(seed), keys = ["tree 0", "tree 1"].map((name) => access.key(name));
  const report: TreeReport = { reads: 0, offences: [] }, shard = store.shards[0];
  for (
    const endMs = performance.now() + durationMs;
    performance.now() < endMs || report.reads <= 100;
  ) {
    const key = keys[random.below(keys.length)], begun = store.beginRead(shard);
    if (!trees.open(key)) continue;
    const { tree } = trees, count = tree.count, index = random.below(Math.max(1, count));
    const [number, id] = trees.at(index), rank = trees.rank(number, id);
    let walked = tree.before + tree.leafCount;
    for (let i = 0; i < LEAVES_WALKED && tree.next(); i++) walked += tree.leafCount;
    const before = tree.before + tree.leafCount;
    if (!store.validateRead(shard, begun)) continue;
    report.reads++;
    if (
      count > 0 && (rank !== index || walked !== before) && report.offences.length < OFFENCES_MAX
    ) {
      report.offences.push(`${number}:${id} at ${index} is at ${rank}; ${walked}, not ${before}`);
    }
  }
  scope.postMessage(report);
};
