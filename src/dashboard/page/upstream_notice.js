// The notice that names the upstreams that fail, are silent, or have a new model.
import { clockText, durationText } from "./number_texts.js";
import { RECENT_S } from "./sample_columns.js";

const PROBLEMS = [
  ["connect", "no connection"],
  ["cut", "cut connections"],
  ["broken", "broken responses"],
  ["timeout", "timeouts"],
  ["5xx", "status 5xx"],
  ["429", "status 429"],
];
const SILENCE_MS_MIN = 10_000;
const CHANGE_SHOWN_MS = 900_000;

/** Returns a line for each finding. `isFailing` is false if all of them may be normal. */
export function upstreamNotice({ lastAtMs }, routes) {
  const sinceMs = Math.max(0, lastAtMs - 1000 * RECENT_S);
  const lines = routes.flatMap((route) => {
    const labels = PROBLEMS.flatMap(([name, label]) =>
      route[`${name}AtMs`] > sinceMs ? [label] : []
    );
    return labels.length > 0
      ? [`Failures of ${nameOf(route)} in the last minute: ${labels.join(", ")}`]
      : [];
  });
  const isFailing = lines.length > 0;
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
