// The manual's table of Prometheus metrics, from their definitions.
import type { MetricsSnapshot } from "../../src/telemetry/metrics_snapshot.ts";
import { families } from "../../src/telemetry/prometheus_text.ts";

const SUFFIXES: Readonly<Record<string, string>> = { counter: "_total", info: "_info" };

/** Stands for any part of a snapshot: a number, an object, or a list of one element. So every family appears. */
const ANYTHING: unknown = new Proxy({}, {
  get(_, name) {
    if (name === Symbol.toPrimitive) return () => 1;
    const list = [ANYTHING], member = Reflect.get(list, name);
    return typeof member === "function" ? member.bind(list) : ANYTHING;
  },
});

export function metricTable(): string {
  const rows = families(ANYTHING as MetricsSnapshot).map((family) => {
    const { name, type, help, values = [], histograms = [], sums = [] } = family;
    const labels = [...values, ...histograms, ...sums].flatMap(([each]) => Object.keys(each));
    return `| \`${name}${SUFFIXES[type] ?? ""}\` | ${type} | ${
      [...new Set(labels)].join(", ")
    } | ${help} |`;
  });
  return ["| metric | type | labels | meaning |", "|---|---|---|---|", ...rows].join("\n");
}
