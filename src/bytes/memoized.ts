// Caches the results of pure functions, in bounded memory.
import { BoundedMap } from "./bounded_map.ts";

const RESULTS_MAX = 256, TEXT_LENGTH_MAX = 256;

/** Caches the results for short texts. */
export function memoized<Result>(
  compute: (text: string) => Result,
  lengthMax: number = TEXT_LENGTH_MAX,
): (text: string) => Result {
  const results = new BoundedMap<string, Result>(RESULTS_MAX);
  return (text) => {
    let result = results.get(text);
    if (result !== undefined) return result;
    result = compute(text);
    if (text.length <= lengthMax) results.set(text, result);
    return result;
  };
}

/** Caches the last result of a pure function. Its arguments are compared by identity. */
export function remembered<Args extends unknown[], Result>(
  compute: (...args: Args) => Result,
): (...args: Args) => Result {
  let last: Args | null = null, result: Result;
  return (...args) => {
    let isSame = last !== null;
    for (let i = 0; isSame && i < args.length; i++) isSame = args[i] === last![i];
    if (isSame) return result;
    result = compute(...args);
    last = args;
    return result;
  };
}
