// The figures per namespace that INFO, /metrics and the dashboard show.
import { NAMESPACES_REPORTED_MAX } from "../limits.ts";
import type { Store } from "../store/store.ts";
import { SharedCensus } from "./namespace_census.ts";
import { namespaceBytes } from "./namespace_metrics.ts";
import type { ServerFacts } from "./server_facts.ts";
import { ratio, sumOf } from "./table/metric_group.ts";
import type { ModelCounter } from "./table/proxy_rows.ts";

export interface NamespaceNumbers {
  /** The namespace's name, which is empty for keys without one. */
  readonly name: string;
  readonly hits: number;
  readonly misses: number;
  readonly keys: number;
  readonly bytes: number;
  /** Whether `keys` and `bytes` are counted instead of estimated. */
  readonly isExact: boolean;
  /** The mean time to compute a value under a lease. */
  readonly computeS: number;
  /** The time that the cache has saved: `computeS` for each hit. */
  readonly savedS: number;
  /** The number of values that were stored under a lease. */
  readonly modelCalls: number;
  /** The number of hits, or 0 if `modelCalls` is 0. */
  readonly savedCalls: number;
  /** Running leases, and the clients that wait for them. */
  readonly leases: number;
  readonly waiters: number;
  /** Reads that got their value by waiting, and reads that got a stale one. */
  readonly coalesced: number;
  readonly staleHits: number;
  /** The cache rules that apply to its keys. */
  readonly rules: readonly string[];
}

const decoder = new TextDecoder();

/**
 * Returns the figures of each namespace. Those with the most lookups come first, then those with
 * leases, then those with the most keys.
 */
export function namespaceNumbers(
  { metrics, settings }: Pick<ServerFacts, "metrics" | "settings">,
  store: Store,
): NamespaceNumbers[] {
  const lookups = new Map(metrics.namespaces.top().map((each) => [each.name, each]));
  const sizes = new Map(
    new SharedCensus(metrics.memory.census).read().map((each) => [each.name, each]),
  );
  const leases = countLeases(store), rules = settings.cacheRules;
  const names = new Set([...lookups.keys(), ...leases.keys(), ...sizes.keys()]);
  return [...names].slice(0, NAMESPACES_REPORTED_MAX).map((name) => {
    const { hits = 0, misses = 0, computeMs = 0, computed = 0 } = lookups.get(name) ?? {};
    const { staleHits = 0, coalesced = 0, waiters = 0 } = lookups.get(name) ?? {};
    const { keys = 0, bytes = 0 } = sizes.get(name) ?? {}, computeS = computeMs / 1000;
    return {
      name,
      hits,
      misses,
      keys,
      bytes,
      isExact: sizes.get(name)?.isExact ?? false,
      modelCalls: computed,
      computeS,
      savedCalls: computed === 0 ? 0 : hits,
      savedS: computeS * hits,
      ...name === "proxy" && proxyCalls([...metrics.labelled("models").values()]),
      leases: leases.get(name) ?? 0,
      waiters,
      coalesced,
      staleHits,
      rules: rules.ofNamespace(name).map(({ text }) => text),
    };
  });
}

/** Returns the proxy's own figures, because its leases and hits are inputs, not calls. */
function proxyCalls(models: readonly Record<ModelCounter, number>[]): Partial<NamespaceNumbers> {
  if (models.length === 0) return {};
  const total = (name: ModelCounter): number => sumOf(models, (model) => model[name]);
  return {
    modelCalls: total("calls") + total("passedCalls"),
    savedCalls: total("avoidedCalls") - total("extraCalls"),
    computeS: ratio(total("callMs"), total("calls")) / 1000,
    savedS: total("savedMs") / 1000,
  };
}

function countLeases(store: Store): Map<string, number> {
  const counts = new Map<string, number>();
  let last = new Uint8Array(0), name = "";
  store.leases.forEachRunning((bytes, start, end) => {
    const length = namespaceBytes(bytes, start, end);
    // Most leases share their namespace with the previous lease.
    if (length !== last.length || last.some((byte, i) => byte !== bytes[start + i])) {
      last = bytes.slice(start, start + length);
      name = decoder.decode(last);
    }
    counts.set(name, (counts.get(name) ?? 0) + 1);
  });
  return counts;
}
