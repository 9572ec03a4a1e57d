// The environment variable that selects the seed of the randomized tests.

export const SEED_VARIABLE = "MAYFLY_TEST_SEED";
export const DEFAULT_SEED = 20_251;
/** Tests add small offsets and use the sum as a 31-bit integer. */
const SEED_MAX = 2 ** 31 - 1;
const FRESH_SEED_MAX = 1_000_000_000;

/** Returns the seed for a value of the variable. Throws if the value is invalid. */
export function parseSeed(text: string | undefined): number {
  if (text === undefined || text === "") return DEFAULT_SEED;
  if (text === "random") return 1 + Math.floor(Math.random() * FRESH_SEED_MAX);
  if (/^\d+$/.test(text) && Number(text) <= SEED_MAX) return Number(text);
  throw new Error(
    `Cannot read ${SEED_VARIABLE}: expected "random" or an integer up to ${SEED_MAX}: received "${text}"`,
  );
}
