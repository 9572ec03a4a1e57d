// The state of a versioned table, from its reply of TABLE.INFO.
import { durationText, pluralText } from "./number_texts.js";
import { isDenied } from "./user_access.js";

/** The start of the keys in which tables are stored. src/config/table_prefix.ts defines it. */
export const TABLE_PREFIX = "mayfly-table:";
/** A loader reports its progress every 2 s. */
const STALLED_S_MIN = 8;
const PHASE_STARTS = { reading: 0, writing: 1 };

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
  if (isStalled(info)) {
    const idle = durationText(info.load_idle_seconds);
    const text = `A load of ${name} has made no progress for ${idle}, in its ${info.load_phase} ` +
      "phase. If its process has ended, another load can start within a minute.";
    problems.push({ label: `load without progress for ${idle}`, text, isFailing: false });
  }
  if (info.abandoned === 1) {
    const idleS = info.load_idle_seconds;
    const since = idleS === null ? "" : ` ${durationText(idleS)} ago`;
    const text =
      `A load of ${name} was abandoned${since}. The next load or drop frees what it has left.`;
    problems.push({ label: "load abandoned", text, isFailing: false });
  }
  return problems;
}

export function stateText(table) {
  const { info, error } = table;
  if (info === null) return isDenied(error) ? "no permission" : error;
  const labels = problemsOf(table).map(({ label }) => label);
  if (info.loading === 1 && !isStalled(info)) labels.push(loadingText(info));
  if (info.versions.some((version) => version.rewrite_pending === 1)) {
    labels.push("rewrite pending");
  }
  return labels.join(", ") || (info.served === null ? "not served" : "ready");
}

/**
 * Returns how much of its phase a load has done, from 0 to 1, or null if that is unknown. Reading is
 * the first half of `load_percent`, and writing the second.
 */
export function phasePart(info) {
  if (info?.loading !== 1 || isStalled(info)) return null;
  const part = info.load_percent / 50 - PHASE_STARTS[info.load_phase];
  return part >= 0 ? Math.min(1, part) : null;
}

function isStalled({ loading, load_idle_seconds: idleS }) {
  return loading === 1 && idleS >= STALLED_S_MIN;
}

function loadingText(info) {
  const part = phasePart(info);
  const phase = info.load_phase === null ? "" : `: ${info.load_phase}`;
  return `loading${phase}${part === null ? "" : `, ${Math.round(100 * part)} %`}`;
}
