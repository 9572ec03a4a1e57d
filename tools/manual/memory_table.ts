// The manual's table of the memory plan, for containers in which the server runs at its defaults.
import { type Config, parseConfig } from "../../src/config/config.ts";
import { memoryPlan, type MemoryUser } from "../../src/config/memory_plan.ts";

const MIB = 2 ** 20;
/** The size in MiB and the core count of each container. */
const CONTAINERS = [[256, 2], [512, 2], [2048, 4], [16_384, 8]] as const;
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
  const configs = CONTAINERS.map(([mib, coreCount]) => configFor(mib, coreCount));
  const plans = configs.map((config) => memoryPlan({ ...config, proxyPort: 1 }));
  const row = (label: string, numbers: number[]): string =>
    `| ${label} | ${numbers.map((each) => Math.floor(each).toLocaleString("en")).join(" | ")} |`;
  return [
    row("container, in MiB", CONTAINERS.map(([mib]) => mib)),
    `|---|${"--:|".repeat(CONTAINERS.length)}`,
    row("cores", CONTAINERS.map(([, coreCount]) => coreCount)),
    row("workers", configs.map(({ workerCount }) => workerCount)),
    ...Object.entries(LABELS).map(([user, label]) =>
      row(label, plans.map(({ bytesByUser }) => bytesByUser[user as MemoryUser] / MIB))
    ),
    row(
      "**the sum of these limits, minus the container**",
      plans.map(({ excessBytes }) => excessBytes / MIB),
    ),
  ].join("\n");
}

function configFor(mib: number, coreCount: number): Config {
  const parsed = parseConfig(new Map(), {}, { coreCount, memoryBytes: mib * MIB });
  if (!("ok" in parsed)) throw new Error("Cannot plan the memory: the defaults are refused");
  return parsed.ok;
}
