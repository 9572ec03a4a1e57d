// The manual's table of the memory plan, for containers in which the server runs at its defaults.
import { parseConfig } from "../../src/config/config.ts";
import { type MemoryPlan, memoryPlan, type MemoryUser } from "../../src/config/memory_plan.ts";

const MIB = 2 ** 20;
/** The size in MiB and the worker count of each container. */
const CONTAINERS = [[256, 1], [512, 1], [2048, 3], [16_384, 7]] as const;
const LABELS: Readonly<Record<MemoryUser, string>> = {
  store: "`maxmemory`",
  runtime: "the runtime and socket buffers",
  requests: "[requests](reference/limits.md#requests)",
  transactions: "[queued transactions](scripts.md#large-transactions)",
  overdraft: "their [overdraft](#the-overdraft)",
  replies: "[unread replies](reference/limits.md#clients-that-do-not-read)",
  freeBuffers: "free buffers and garbage",
  proxy: "[the proxy](reference/proxy.md#limits), if used",
};

export function memoryTable(): string {
  const plans = CONTAINERS.map(([mib, workerCount]) => planFor(mib, workerCount));
  const row = (label: string, numbers: number[]): string =>
    `| ${label} | ${numbers.map((each) => Math.floor(each).toLocaleString("en")).join(" | ")} |`;
  return [
    row("container, in MiB", CONTAINERS.map(([mib]) => mib)),
    `|---|${"--:|".repeat(CONTAINERS.length)}`,
    row("workers", CONTAINERS.map(([, workerCount]) => workerCount)),
    ...Object.entries(LABELS).map(([user, label]) =>
      row(label, plans.map(({ bytesByUser }) => bytesByUser[user as MemoryUser] / MIB))
    ),
    row("**excess if all are full**", plans.map(({ excessBytes }) => excessBytes / MIB)),
  ].join("\n");
}

function planFor(mib: number, workerCount: number): MemoryPlan {
  const parsed = parseConfig(new Map(), {}, { coreCount: workerCount + 1, memoryBytes: mib * MIB });
  if (!("ok" in parsed)) throw new Error("Cannot plan the memory: the defaults are refused");
  return memoryPlan({ ...parsed.ok, proxyPort: 1 });
}
