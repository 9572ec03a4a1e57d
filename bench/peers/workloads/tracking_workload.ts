// GET and SET while 1,000 clients use client-side caching and receive invalidations.
import { numberedKey, request, sendRequests } from "../load/request_loader.ts";
import { Listeners } from "../load/listeners.ts";
import { runCommandWorkload } from "./command_workload.ts";
import type { WorkloadGroup } from "./workload.ts";

const CLIENTS = 1000;
const KEYS_EACH = 20;
const VALUE = "t".repeat(64);

export const TRACKING_GROUP: WorkloadGroup = {
  name: "tracking",
  summary: "GET and SET, 16 requests per batch, beside 1,000 clients that have read 20 keys each " +
    "with CLIENT TRACKING ON, one worker",
  run: async (bench) => {
    const keyCount = bench.sizes.keys, clients = Math.min(CLIENTS, keyCount);
    const listeners = new Listeners();
    const reads = (client: number) => {
      return Array.from({ length: KEYS_EACH }, (_, index) => {
        return request(["GET", numberedKey("key", (client * KEYS_EACH + index) % keyCount)]);
      }).join("");
    };
    try {
      await runCommandWorkload(bench, {
        group: "tracking",
        pipeline: 16,
        commands: [
          { name: "get", words: ["GET", "key:__rand_int__"], keyCount },
          { name: "set", words: ["SET", "key:__rand_int__", VALUE], keyCount },
        ],
        fill: async ({ port }) => {
          await sendRequests(port, keyCount, (index) => ["SET", numberedKey("key", index), VALUE]);
          for (let client = 0; client < clients; client++) {
            const begin = request(["HELLO", "3"]) + request(["CLIENT", "TRACKING", "ON"]);
            await listeners.add(port, begin + reads(client));
          }
        },
        check: () => Promise.resolve(),
      });
    } finally {
      listeners.close();
    }
  },
};
