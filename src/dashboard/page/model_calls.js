// The model calls that were saved and made, through the proxy and under leases.
import { estimated, wholeText } from "./number_texts.js";

/** The calls that a direct connection would have made in addition. Checks can make it negative. */
export function savedCalls({ avoidedCalls, extraCalls }) {
  return avoidedCalls - extraCalls;
}

export function madeCalls({ calls, passedCalls }) {
  return calls + passedCalls;
}

/** Returns the key prefixes. Omits the proxy's prefix, because its keys are counted by model. */
export function leasedPrefixes({ namespaces, models }) {
  return namespaces.filter(({ name }) => name !== "proxy" || models.length === 0);
}

/** Returns the totals of a `now` message as the texts `saved` and `made`. */
export function callTexts(now) {
  const sum = (rows, countOf) => rows.reduce((total, row) => total + countOf(row), 0);
  const prefixes = leasedPrefixes(now);
  const sampled = sum(prefixes, (prefix) => prefix.savedCalls);
  return {
    saved: estimated(sampled > 0, wholeText(sum(now.models, savedCalls) + sampled)),
    made: wholeText(sum(now.models, madeCalls) + sum(prefixes, (prefix) => prefix.modelCalls)),
  };
}
