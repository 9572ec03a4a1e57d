// The kinds of traffic during which a noisy model's weights change.
import { type NoiseResult, NoiseWorld } from "./noise_world.ts";
import type { NoisyModel } from "./noisy_models.ts";

const PROMPT_COUNT: number = 300;
const BUSY_PROMPT_COUNT: number = 3000;
/** The cumulative weights of Zipf's law. */
const ZIPF_SUMS: number[] = [];
for (let rank = 1; rank <= PROMPT_COUNT; rank++) ZIPF_SUMS.push((ZIPF_SUMS.at(-1) ?? 0) + 1 / rank);

export const TRAFFIC = {
  eval32: (world, change) => evaluate(world, change, 32),
  eval1: (world, change) => evaluate(world, change, 1),
  zipf: askSteadily,
  busy: askBusily,
} as const satisfies Record<string, (world: NoiseWorld, change: number) => Promise<void>>;
export type TrafficName = keyof typeof TRAFFIC;

/** Returns the result for each of `runCount` consecutive seeds. */
export async function simulateNoise(
  model: NoisyModel,
  change: number,
  traffic: TrafficName,
  firstSeed: number,
  runCount: number,
): Promise<NoiseResult[]> {
  const results: NoiseResult[] = [];
  for (let seed = firstSeed; seed < firstSeed + runCount; seed++) {
    const world = new NoiseWorld(
      model,
      seed,
      traffic === "busy" ? BUSY_PROMPT_COUNT : PROMPT_COUNT,
    );
    results.push(await world.finish(TRAFFIC[traffic](world, change)));
  }
  return results;
}

export function meanOf(results: readonly NoiseResult[], field: keyof NoiseResult): number {
  return results.reduce((sum, result) => sum + Number(result[field]), 0) / results.length;
}

/** Asks each prompt once after the change. */
async function evaluate(world: NoiseWorld, change: number, concurrency: number): Promise<void> {
  world.swap(change);
  let next = 0;
  await Promise.all(Array.from({ length: concurrency }, async () => {
    while (next < PROMPT_COUNT) {
      await world.ask(next++);
      await world.sleep(1 + Math.floor(5 * world.random()));
    }
  }));
}

/** Asks five times a second by Zipf's law, for 90 to 150 s before the change and 240 s after it. */
async function askSteadily(world: NoiseWorld, change: number): Promise<void> {
  for (let i = -450 - Math.floor(300 * world.random()); i < 1200; i++) {
    if (i === 0) world.swap(change);
    const drawn = world.random() * ZIPF_SUMS.at(-1)!;
    void world.ask(ZIPF_SUMS.findIndex((sum) => sum >= drawn) * 7 % PROMPT_COUNT);
    await world.sleep(1 + Math.floor(399 * world.random()));
  }
}

/** Asks for random prompts 50 times a second, for 100 s after the change. */
async function askBusily(world: NoiseWorld, change: number): Promise<void> {
  world.swap(change);
  for (let i = 0; i < 5000; i++) {
    void world.ask(Math.floor(world.random() * BUSY_PROMPT_COUNT));
    await world.sleep(20);
  }
}
