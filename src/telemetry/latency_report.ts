// The texts of LATENCY GRAPH and LATENCY DOCTOR.
import type { EventHistory, LatencySpike } from "./latency_events.ts";

const COLUMNS = 80;
const ROWS = 4;
/** The characters for a column's top, from low to high within a row, and for its body. */
const TOP_CHARACTERS = "_o#";
const BODY_CHARACTER = "|";
/** Empty rows between the graph and the ages below it. */
const LABEL_MARGIN_ROWS = 1;

/** Formats an age in its largest unit: `59s`, `3m`, `2h`, `5d`. */
export function ageText(seconds: number): string {
  if (seconds < 60) return `${seconds}s`;
  if (seconds < 3600) return `${Math.floor(seconds / 60)}m`;
  if (seconds < 86_400) return `${Math.floor(seconds / 3600)}h`;
  return `${Math.floor(seconds / 86_400)}d`;
}

/** Draws the spikes as columns with their ages written vertically, as Redis does. */
export function latencyGraph({ event, maxMs, moments }: EventHistory, nowS: number): string {
  const times = moments.map(({ ms }) => ms);
  const high = Math.max(...times), low = Math.min(...times);
  const text = [
    `${event} - high ${high} ms, low ${low} ms (all time high ${maxMs} ms)`,
    "-".repeat(COLUMNS),
  ];
  for (let from = 0; from < moments.length; from += COLUMNS) {
    if (from > 0) text.push("");
    text.push(...graphLines(moments.slice(from, from + COLUMNS), low, high, nowS));
  }
  return `${text.join("\n")}\n`;
}

function graphLines(
  moments: readonly LatencySpike[],
  low: number,
  high: number,
  nowS: number,
): string[] {
  const steps = TOP_CHARACTERS.length * ROWS, span = high - low || 1;
  const tops = moments.map(({ ms }) => Math.min(steps - 1, Math.floor((ms - low) * steps / span)));
  const lines: string[] = [];
  for (let row = ROWS - 1; row >= 0; row--) {
    lines.push(
      tops.map((top) => {
        const level = top - row * TOP_CHARACTERS.length;
        return level < 0 ? " " : TOP_CHARACTERS[level] ?? BODY_CHARACTER;
      }).join(""),
    );
  }
  for (let i = 0; i < LABEL_MARGIN_ROWS; i++) lines.push(" ".repeat(moments.length));
  const ages = moments.map(({ atS }) => ageText(Math.max(0, nowS - atS)));
  const ageRows = Math.max(...ages.map((age) => age.length));
  for (let i = 0; i < ageRows; i++) lines.push(ages.map((age) => age[i] ?? " ").join(""));
  return lines;
}

const ADVICE: Readonly<Record<string, readonly string[]>> = {
  command: [
    "Check SLOWLOG GET, and split commands on many keys or large values.",
    "Set slowlog-log-slower-than to the threshold in microseconds to log these commands.",
  ],
  "fast-command": [
    "O(1) commands were delayed by lock contention (lock waits and read retries in INFO stats), " +
    "by another process on the same cores, or by swapping. Give the server dedicated cores and memory.",
  ],
  "expire-cycle": [
    "Many keys expire at the same time: spread their expiry times, for example with --ttl-jitter.",
  ],
  "eviction-cycle": [
    "Many keys were evicted for a very large value or a change in value sizes: raise maxmemory.",
  ],
  "event-loop": [
    "A worker's event loop was delayed: add workers (--workers), or run fewer processes on its cores.",
  ],
};

/** Summarizes the spikes and gives advice. A `thresholdMs` of 0 means that monitoring is off. */
export function latencyAdvice(
  events: readonly EventHistory[],
  thresholdMs: number,
  nowS: number,
): string {
  if (thresholdMs === 0) {
    return "Latency monitoring is off: CONFIG SET latency-monitor-threshold <milliseconds> turns it on.\n";
  }
  if (events.length === 0) {
    return `No latency spike of ${thresholdMs} ms or more since monitoring was enabled or reset.\n`;
  }
  const lines = ["Latency spikes by event:", ""];
  const advice: string[] = [];
  events.forEach(({ event, maxMs, moments }, i) => {
    const times = moments.map(({ ms }) => ms);
    const mean = times.reduce((sum, ms) => sum + ms, 0) / times.length;
    const last = moments.at(-1)!;
    lines.push(
      `${i + 1}. ${event}: ${times.length} latency spikes (mean ${mean.toFixed(1)} ms, worst ` +
        `${maxMs} ms, the last ${ageText(Math.max(0, nowS - last.atS))} ago).`,
    );
    for (const line of ADVICE[event] ?? []) advice.push(`- ${line}`);
  });
  return `${[...lines, "", "Advice:", "", ...advice].join("\n")}\n`;
}
