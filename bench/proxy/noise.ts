// Simulates the proxy's checks of chat answers against noisy models whose weights change, and prints
// the means of each cell. A cell is a model, a change and a kind of traffic, such as `batch2 none zipf`.
//
//   deno run -A -c tests/deno.json bench/proxy/noise.ts [RUNS] [CELL_PATTERN]
import {
  meanOf,
  simulateNoise,
  TRAFFIC,
  type TrafficName,
} from "../../tests/support/proxy/noise/noise_traffic.ts";
import { CHANGES, MODELS } from "../../tests/support/proxy/noise/noisy_models.ts";

const runCount: number = Number(Deno.args[0] ?? 50);
const pattern: RegExp = new RegExp(Deno.args[1] ?? "");
if (!Number.isInteger(runCount) || runCount < 1) {
  throw new Error(`Cannot simulate: RUNS must be a positive integer: received ${Deno.args[0]}`);
}

function printRow(cell: string, columns: readonly (string | number)[]): void {
  console.log(cell.padEnd(28) + columns.map((column) => `${column}`.padStart(15)).join(""));
}

printRow("cell", ["runs with old", "old answers", "after 90 s", "model calls", "runs retired"]);
for (const [modelName, model] of Object.entries(MODELS)) {
  for (const [changeName, change] of Object.entries(CHANGES)) {
    for (const traffic of Object.keys(TRAFFIC) as TrafficName[]) {
      const cell = `${modelName} ${changeName} ${traffic}`;
      if (!pattern.test(cell)) continue;
      const results = await simulateNoise(model, change, traffic, 1, runCount);
      const fields = ["oldCount", "lateCount", "callCount"] as const;
      printRow(cell, [
        results.filter(({ oldCount }) => oldCount > 0).length,
        ...fields.map((field) => meanOf(results, field).toFixed(1)),
        results.filter(({ hasRetired }) => hasRetired).length,
      ]);
    }
  }
}
