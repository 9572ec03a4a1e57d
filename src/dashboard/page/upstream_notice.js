// The notice that names the upstreams that fail, are silent, or have a new model.
import { clockText, countText, durationText } from "./number_texts.js";
import { RECENT_S } from "./sample_columns.js";

/** A series is `[label, colour, field]`. */
export const FAILURES = [
  ["no connection", "bad", "upstreamConnectPerS"],
  ["cut", "c7", "upstreamCutPerS"],
  ["timeout", "c1", "upstreamTimeoutPerS"],
  ["5xx", "c4", "upstream5xxPerS"],
  ["429", "c3", "upstream429PerS"],
];
const SILENCE_MS_MIN = 10_000;
const CHANGE_SHOWN_MS = 900_000;

/** Returns a line for each finding. `isFailing` is false if all of them may be normal. */
export function upstreamNotice(samples, routes) {
  const { lastAtMs } = samples;
  const failing = routes.filter(({ failedAtMs }) => failedAtMs > lastAtMs - 1000 * RECENT_S);
  const counts = [["broken response", "", "brokenPerS"], ...FAILURES].flatMap(
    ([label, , field]) => {
      const count = samples.recentCount(field);
      return count > 0 ? [`${countText(count)}\u00a0×\u00a0${label}`] : [];
    },
  );
  const isFailing = failing.length > 0 && counts.length > 0;
  const lines = isFailing
    ? [`Failures of ${failing.map(nameOf).join(", ")} in the last minute: ${counts.join(", ")}`]
    : [];
  for (const route of routes) {
    const { silenceMs, openCalls, changedAtMs } = route;
    if (silenceMs >= SILENCE_MS_MIN) {
      const duration = durationText(silenceMs / 1000);
      lines.push(
        `A call to ${nameOf(route)} has been silent for ${duration}; open calls: ${openCalls}`,
      );
    }
    if (changedAtMs > Math.max(0, lastAtMs - CHANGE_SHOWN_MS)) {
      lines.push(
        `A model at ${nameOf(route)} changed at ${clockText(changedAtMs)}; the log names it`,
      );
    }
  }
  return { lines, isFailing };
}

export function nameOf({ upstream, route }) {
  return route === "/" ? upstream : `${upstream} (${route})`;
}
