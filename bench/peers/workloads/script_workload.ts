// Server CPU for the compare-and-delete script with which lock libraries release a lock.
import { numberedKey, sendRequests } from "../load/request_loader.ts";
import { runCommandWorkload } from "./command_workload.ts";
import type { WorkloadGroup } from "./workload.ts";

const RELEASE = 'if redis.call("get", KEYS[1]) == ARGV[1] then return redis.call("del", KEYS[1]) ' +
  "else return 0 end";
const OWNER = "9f86d081884c7d65";
const OTHER = "60303ae22b998861";
const LOCK = "lock:__rand_int__";

export const SCRIPT_GROUP: WorkloadGroup = {
  name: "scripts",
  summary: "EVALSHA of a lock's release, of locks that are held and of those that another owner " +
    "holds, 16 requests per batch, one worker",
  run: async (bench) => {
    const digest = await crypto.subtle.digest("SHA-1", new TextEncoder().encode(RELEASE));
    const sha = new Uint8Array(digest).toHex();
    const keyCount = bench.sizes.keys;
    await runCommandWorkload(bench, {
      group: "scripts",
      pipeline: 16,
      commands: [
        // The SETs choose keys at random and so lock about two thirds of them. About two thirds of
        // the releases therefore find a lock.
        {
          name: "release",
          words: ["EVALSHA", sha, "1", LOCK, OWNER],
          keyCount,
          before: ["SET", LOCK, OWNER],
        },
        {
          name: "refused",
          words: ["EVALSHA", sha, "1", LOCK, OWNER],
          keyCount,
          before: ["SET", LOCK, OTHER],
        },
      ],
      fill: async ({ port }) => {
        await sendRequests(port, 1, () => ["SCRIPT", "LOAD", RELEASE]);
        await sendRequests(port, keyCount, (index) => ["SET", numberedKey("lock", index), OTHER]);
      },
      check: () => Promise.resolve(),
    });
  },
};
