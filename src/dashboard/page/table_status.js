// The state of a versioned table, from its reply of TABLE.INFO.
import { durationText, pluralText } from "./number_texts.js";

/** The start of the keys in which tables are stored. src/config/table_prefix.ts defines it. */
export const TABLE_PREFIX = "mayfly-table:";

/** Returns the served version, or undefined if there is none yet. */
export function servedOf({ served, versions }) {
  return versions.find(({ version }) => version === served);
}

/** Returns a version's age in seconds. A table is `{name, info, error, readAtMs}`. */
export function ageS({ readAtMs }, version) {
  return version.age_seconds + (performance.now() - readAtMs) / 1000;
}

/** Returns `{label, text, isFailing}` for each thing that an operator should act on. */
export function problemsOf(table) {
  const { name, info } = table;
  if (info === null) return [];
  const served = servedOf(info);
  const damaged = info.versions.filter((version) => version.bad_pages > 0);
  const others = damaged.filter((version) => version !== served);
  const problems = [];
  if (damaged.includes(served)) {
    const pages = pluralText(served.bad_pages, "missing or damaged page");
    const text = `Version ${served.version} of ${name} has ${pages}. ` +
      "Reads of their rows fail, so load the table again.";
    problems.push({ label: "damaged", text, isFailing: true });
  }
  if (others.length > 0) {
    const subject = others.length === 1
      ? `version ${others[0].version}`
      : `${others.length} versions`;
    const text = `${name} has missing or damaged pages in ${subject}, which it does not serve.`;
    problems.push({ label: `${subject} damaged`, text, isFailing: false });
  }
  if (served !== undefined && ageS(table, served) > (info.max_age_seconds ?? Infinity)) {
    const [age, limit] = [ageS(table, served), info.max_age_seconds].map(durationText);
    const text =
      `${name} is stale, and is still served: it is ${age} old, and its limit is ${limit}.`;
    problems.push({ label: "stale", text, isFailing: false });
  }
  if (info.abandoned === 1) {
    const text = `A load of ${name} was abandoned. The next load or drop frees what it has left.`;
    problems.push({ label: "load abandoned", text, isFailing: false });
  }
  return problems;
}

export function stateText(table) {
  const { info, error } = table;
  if (info === null) return isDenied(error) ? "no permission" : error;
  const labels = problemsOf(table).map(({ label }) => label);
  if (info.loading === 1) labels.push(`loading, ${Math.floor(info.load_percent)} %`);
  if (info.versions.some((version) => version.rewrite_pending === 1)) {
    labels.push("rewrite pending");
  }
  return labels.join(", ") || (info.served === null ? "not served" : "ready");
}

export function isDenied(error) {
  return error?.startsWith("NOPERM") ?? false;
}
