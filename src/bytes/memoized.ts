// Caches the results of a pure function of a short text, in bounded memory.

const RESULTS_MAX = 256, TEXT_LENGTH_MAX = 256;

export function memoized<Result>(compute: (text: string) => Result): (text: string) => Result {
  const results = new Map<string, Result>();
  return (text) => {
    let result = results.get(text);
    if (result !== undefined) return result;
    if (results.size >= RESULTS_MAX) results.clear();
    result = compute(text);
    if (text.length <= TEXT_LENGTH_MAX) results.set(text, result);
    return result;
  };
}
