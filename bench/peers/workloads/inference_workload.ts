// Inference commands (leases, budgets, multi-key TTLs) compared with the simpler ones they extend.
import { numberedKey, sendRequests } from "../load/request_loader.ts";
import { type CustomCommand, runCommandWorkload } from "./command_workload.ts";
import type { Sizes, WorkloadGroup } from "./workload.ts";

const KEYS_PER_REQUEST = 10;
const VALUE = "v".repeat(64);
const DAY = ["EX", "86400"];

function commandsOf({ keys }: Sizes): CustomCommand[] {
  const names = Array.from({ length: KEYS_PER_REQUEST }, () => "key:__rand_int__");
  const pairs = names.flatMap(() => ["pair:__rand_int__", VALUE]);
  const budget = ["INCREX", "budget:__rand_int__", "BYINT", "3", "UBOUND", "1000000000"];
  const older = (name: string, words: readonly string[]) => ({ name, words, keyCount: keys });
  const newer = (name: string, words: readonly string[]) => ({
    ...older(name, words),
    isNew: true,
  });
  // Each runs right after its baseline, so that both see similar machine conditions.
  return [
    older("get", ["GET", "key:__rand_int__"]),
    newer("getlease", ["GETLEASE", "key:__rand_int__"]),
    older("incr", ["INCR", "counter:__rand_int__"]),
    newer("increx", ["INCREX", "counter:__rand_int__"]),
    newer("increx budget", [...budget, ...DAY, "ENX"]),
    older("mset", ["MSET", ...pairs]),
    newer("msetex", ["MSETEX", `${KEYS_PER_REQUEST}`, ...pairs]),
    newer("msetex ex", ["MSETEX", `${KEYS_PER_REQUEST}`, ...pairs, ...DAY]),
    older("mget", ["MGET", ...names]),
    newer("mgetx", ["MGETX", ...names]),
  ];
}

export const INFERENCE_GROUP: WorkloadGroup = {
  name: "inference",
  summary: "GETLEASE of fresh values, INCREX, MSETEX and MGETX of 10 keys beside GET, INCR, MSET " +
    "and MGET, 16 requests per batch, one worker",
  run: (bench) => {
    return runCommandWorkload(bench, {
      group: "inference",
      pipeline: 16,
      commands: commandsOf(bench.sizes),
      fill: ({ port }) =>
        sendRequests(port, bench.sizes.keys, (index) => {
          return ["SET", numberedKey("key", index), VALUE, ...DAY];
        }),
      check: () => Promise.resolve(),
    });
  },
};
