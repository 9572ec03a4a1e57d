// The history fields of the dashboard's Inference page: model calls made and saved, by the model
// proxy and under leases.
import { NAMESPACES_REPORTED_MAX } from "../limits.ts";
import type { MetricSource } from "./metric_source.ts";
import { type NamespaceNumbers, namespaceNumbers } from "./namespace_numbers.ts";
import { sumOf } from "./table/metric_group.ts";
import type { ModelCounter } from "./table/proxy_rows.ts";
import { RecentTimes } from "./proxy_times.ts";

const WAIT_WINDOW_S = 60;

export type ModelNumbers = Record<ModelCounter, number> & { readonly name: string };

/** Returns the proxy's counters by model, those with the most saved inputs first. */
export function modelNumbers({ services }: MetricSource): ModelNumbers[] {
  return [...services.metrics.labelled("models")]
    .map(([name, counters]) => ({ ...counters, name }) as ModelNumbers)
    .sort((a, b) => b.savedInputs - a.savedInputs);
}

export class InferenceRates {
  #namespaces = new Map<string, NamespaceNumbers>();
  #times: RecentTimes[] | undefined;
  #timedCount = 0;

  /**
   * Returns the history fields for the `seconds` since the last call. `rate` converts a named total
   * to its rate over that time.
   */
  take(
    source: MetricSource,
    seconds: number,
    rate: (name: string, total: number) => number,
  ): Record<string, number> {
    const models = modelNumbers(source), before = this.#namespaces;
    // Leave out the proxy's namespace, because its per-model counters cover the same calls exactly.
    const all = namespaceNumbers(source.services, source.store);
    const namespaces = all.filter(({ name }) => name !== "proxy" || models.length === 0);
    this.#namespaces = new Map(namespaces.map((each) => [each.name, each]));
    const ofModels = (name: ModelCounter) =>
      rate(`model ${name}`, sumOf(models, (model) => model[name]));
    // Namespaces enter and leave the list, so a rate computed from the list's sum would jump. Each
    // namespace is compared with its own previous values instead.
    const wasFull = before.size >= NAMESPACES_REPORTED_MAX - 1;
    const ofNamespaces = (
      field: "modelCalls" | "hits" | "coalesced" | "staleHits",
      of = namespaces,
    ) =>
      sumOf(
        of,
        (now) =>
          Math.max(0, now[field] - (before.get(now.name)?.[field] ?? (wasFull ? now[field] : 0))),
      ) / seconds;
    const computed = namespaces.filter(({ modelCalls }) => modelCalls > 0);
    const passedPerS = ofModels("passedCalls");
    const leasedCallsPerS = ofNamespaces("modelCalls");
    const leasedHitsPerS = ofNamespaces("hits", computed);
    return {
      modelCallsPerS: ofModels("calls") + passedPerS + leasedCallsPerS,
      savedCallsPerS: ofModels("avoidedCalls") - ofModels("extraCalls") + leasedHitsPerS,
      inputsPerS: ofModels("inputs") + leasedHitsPerS + leasedCallsPerS,
      savedInputsPerS: ofModels("savedInputs") + leasedHitsPerS,
      savedTokensPerS: ofModels("savedTokens"),
      bypassedPerS: passedPerS,
      coalescedPerS: ofModels("collapsed") + ofNamespaces("coalesced"),
      staleHitsPerS: ofNamespaces("staleHits"),
      leases: sumOf(all, ({ leases }) => leases),
      waiters: sumOf(all, ({ waiters }) => waiters),
      ...source.services.config.proxyPort !== null && this.#takeTimes(source),
    };
  }

  #takeTimes(source: MetricSource): Record<string, number> {
    const { proxyTimes } = source.services.metrics.memory;
    const timedCount = source.counter("upstreamResponses") + source.counter("proxyEnded");
    const isIdle = timedCount === this.#timedCount;
    this.#timedCount = timedCount;
    this.#times ??= [
      new RecentTimes(proxyTimes, ["firstByte"], 1),
      new RecentTimes(proxyTimes, ["hit"], WAIT_WINDOW_S),
      new RecentTimes(proxyTimes, ["miss", "partial", "collapsed", "abandoned"], WAIT_WINDOW_S),
    ];
    const [firstByteMsP50, firstByteMsP99, hitMsP50, hitMsP99, missMsP50, missMsP99] = this.#times
      .flatMap((times) => times.advance(isIdle));
    return { firstByteMsP50, firstByteMsP99, hitMsP50, hitMsP99, missMsP50, missMsP99 };
  }
}
