// The labels of a time axis.

/**
 * Returns the labels for ticks in Unix seconds. Seconds are omitted only if all ticks are whole
 * minutes, so no label repeats.
 */
export function timeMarks(ticks) {
  const length = ticks.every((at) => at % 60 === 0) ? "12:00".length : "12:00:00".length;
  return ticks.map((at) => new Date(at * 1000).toLocaleTimeString("en-GB").slice(0, length));
}
