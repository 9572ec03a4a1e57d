// The tables of the Inference page, and the Overview's table of stored keys. `≈` marks an estimate.
import { madeCalls, savedCalls } from "./model_calls.js";
import {
  bytesText,
  countText,
  estimated,
  modelTimeText,
  partText,
  timeText,
  wholeText,
} from "./number_texts.js";
import { TABLE_PREFIX } from "./table_status.js";
import { nameOf } from "./upstream_notice.js";

function countColumn(label, field) {
  return { label, number: true, text: (row) => countText(row[field]) };
}

/** A figure that is unknown until the server has seen a model call. */
function modelColumn(label, text) {
  return { label, number: true, text: (row) => row.modelCalls === 0 ? "–" : text(row) };
}

const BYPASSED = "bypassed_";

/** Returns `[reason, count]` for each reason for which a model's requests have passed through. */
function bypassed(model) {
  return Object.entries(model).filter(([name, count]) => name.startsWith(BYPASSED) && count > 0)
    .map(([name, count]) => [name.slice(BYPASSED.length), count]);
}

function baseUrl({ scheme, port, prefix }) {
  return `${scheme}://${location.hostname}:${port}${prefix}`;
}

export const UPSTREAMS = {
  id: "upstreams",
  title: "Upstreams",
  empty: "",
  columns: [
    { label: "Upstream", mono: true, whole: true, text: ({ target }) => target },
    { label: "Base URL", mono: true, whole: true, copy: true, text: baseUrl },
    {
      label: "For OpenAI's SDKs",
      mono: true,
      whole: true,
      copy: true,
      text: (row) => baseUrl(row) + row.apiVersion,
    },
  ],
};

export const ROUTES = {
  id: "routes",
  title: "Upstream health",
  empty: "",
  columns: [
    { label: "Upstream", mono: true, whole: true, text: nameOf },
    countColumn("Responses", "answers"),
    countColumn("No connection", "connect"),
    countColumn("Cut", "cut"),
    countColumn("Timeout", "timeout"),
    countColumn("5xx", "5xx"),
    countColumn("429", "429"),
    countColumn("All 4xx", "status4xx"),
    countColumn("Broken", "broken"),
    countColumn("Abandoned", "abandoned"),
    countColumn("Open calls", "openCalls"),
  ],
};

export const MODELS = {
  id: "models",
  title: "Models",
  empty: "No requests yet. Give a client one of the base URLs above.",
  columns: [
    { label: "Model", mono: true, whole: true, text: ({ name }) => name === "" ? "(none)" : name },
    { label: "Calls saved", number: true, text: (model) => wholeText(savedCalls(model)) },
    { label: "Calls made", number: true, text: (model) => wholeText(madeCalls(model)) },
    {
      label: "Inputs saved",
      number: true,
      text: ({ inputs, savedInputs }) => inputs === 0 ? "–" : partText(savedInputs / inputs),
    },
    countColumn("Inputs", "inputs"),
    countColumn("Hits", "hits"),
    countColumn("Coalesced", "collapsed"),
    countColumn("Partial", "partial"),
    countColumn("Not stored", "notStored"),
    {
      label: "Mean call",
      number: true,
      text: ({ calls, callMs }) => calls === 0 ? "–" : timeText(callMs / calls * 1000),
    },
    {
      label: "Tokens saved",
      number: true,
      text: ({ savedTokens, cachedInputs }) =>
        estimated(cachedInputs > 0, countText(Math.round(savedTokens))),
    },
    {
      label: "Time saved",
      number: true,
      text: ({ savedMs }) => `≈ ${modelTimeText(savedMs / 1000)}`,
    },
    {
      label: "Passed through",
      whole: true,
      text: (model) =>
        bypassed(model).map(([reason, count]) => `${countText(count)} ${reason}`).join("\n") || "–",
    },
  ],
};

export const REASONS = {
  id: "reasons",
  title: "Why requests miss",
  empty: "No misses yet.",
  columns: [
    { label: "Reason", mono: true, whole: true, minor: true, text: ({ reason }) => reason },
    { label: "Cause", text: ({ cause }) => cause },
    { label: "Remedy", text: ({ remedy }) => remedy },
  ],
};

export const REQUESTS = {
  id: "requests",
  title: "Latest requests",
  empty: "No requests yet.",
  columns: [
    { label: "Time", whole: true, text: ({ atMs }) => new Date(atMs).toTimeString().slice(0, 8) },
    { label: "Outcome", whole: true, text: ({ outcome }) => outcome },
    { label: "Reason", mono: true, whole: true, text: ({ reason }) => reason || "–" },
    { label: "Duration", number: true, text: ({ durationMs }) => timeText(durationMs * 1000) },
    {
      label: "Status",
      number: true,
      text: ({ status, ending }) => ending === "whole" ? `${status}` : `${status}, ${ending}`,
    },
    { label: "Model", mono: true, whole: true, text: ({ model }) => model || "–" },
    { label: "Path", mono: true, whole: true, text: ({ path }) => path },
  ],
};

const NO_PREFIXES = "No keys yet. A prefix is the part of a key before its first colon.";
const PREFIX_LABELS = new Map([[":", "(none)"], [TABLE_PREFIX, "(tables)"]]);
const PREFIX_COLUMN = {
  label: "Prefix",
  mono: true,
  whole: true,
  text: ({ name }) => PREFIX_LABELS.get(`${name}:`) ?? name,
};
const HIT_RATE_COLUMN = {
  label: "Hit rate",
  number: true,
  text: ({ hits, misses }) => hits + misses === 0 ? "–" : `≈ ${partText(hits / (hits + misses))}`,
};
const SIZE_COLUMNS = [
  { label: "Keys", number: true, text: (it) => estimated(!it.isExact, countText(it.keys)) },
  { label: "Memory", number: true, text: (it) => estimated(!it.isExact, bytesText(it.bytes)) },
];

export const STORED = {
  id: "stored",
  title: "Stored keys by prefix",
  empty: NO_PREFIXES,
  columns: [PREFIX_COLUMN, ...SIZE_COLUMNS, HIT_RATE_COLUMN],
};

/** Returns the prefixes that have keys, as the rows of STORED. */
export function largestFirst(namespaces) {
  return namespaces.filter(({ keys }) => keys > 0).sort((a, b) => b.bytes - a.bytes);
}

export const PREFIXES = {
  id: "namespaces",
  title: "Key prefixes",
  empty: NO_PREFIXES,
  columns: [
    PREFIX_COLUMN,
    HIT_RATE_COLUMN,
    modelColumn("Calls saved", ({ savedCalls }) => `≈ ${countText(savedCalls)}`),
    modelColumn("Time saved", ({ savedS }) => `≈ ${modelTimeText(savedS)}`),
    modelColumn("Calls made", ({ modelCalls }) => countText(modelCalls)),
    modelColumn("Mean call", ({ computeS }) => timeText(computeS * 1e6)),
    countColumn("Leases", "leases"),
    countColumn("Waiters", "waiters"),
    countColumn("Coalesced", "coalesced"),
    countColumn("Stale hits", "staleHits"),
    { label: "Lookups", number: true, text: (row) => `≈ ${countText(row.hits + row.misses)}` },
    ...SIZE_COLUMNS,
    { label: "Rule", mono: true, whole: true, text: ({ rules }) => rules.join("\n") || "–" },
  ],
};

export const INDEXES = {
  id: "indexes",
  title: "Search indexes",
  empty: "No indexes. FT.CREATE creates one.",
  columns: [
    { label: "Index", mono: true, whole: true, text: ({ name }) => name },
    { label: "Database", number: true, minor: true, text: ({ database }) => String(database) },
    countColumn("Documents", "hashes"),
    { label: "Memory", number: true, text: ({ bytes }) => bytesText(bytes) },
    {
      label: "Mean latency",
      number: true,
      text: ({ searches, searchTimeUs }) =>
        searches === 0 ? "–" : timeText(searchTimeUs / searches),
    },
    {
      label: "Latency now",
      number: true,
      text: ({ recentUs }) => recentUs === null ? "–" : timeText(recentUs),
    },
    countColumn("Queries", "searches"),
    countColumn("Queries/s", "queriesPerS"),
    countColumn("Indexing failures", "failures"),
    { label: "State", text: ({ isFilled }) => isFilled ? "ready" : "indexing" },
  ],
};
