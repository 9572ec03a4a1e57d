// The tables of the Inference page. `≈` marks an estimate.
import {
  bytesText,
  countText,
  durationText,
  estimated,
  partText,
  timeText,
} from "./number_texts.js";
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
    {
      label: "Saved",
      number: true,
      text: ({ inputs, savedInputs }) => inputs === 0 ? "–" : partText(savedInputs / inputs),
    },
    countColumn("Inputs", "inputs"),
    countColumn("Hits", "hits"),
    countColumn("Coalesced", "collapsed"),
    countColumn("Partial", "partial"),
    countColumn("Model calls", "calls"),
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
      text: ({ savedMs }) => `≈ ${durationText(savedMs / 1000)}`,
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

export const PREFIXES = {
  id: "namespaces",
  title: "Key prefixes",
  empty: "No keys yet. A prefix is the part of a key before its first colon.",
  columns: [
    { label: "Prefix", mono: true, whole: true, text: ({ name }) => name === "" ? "(none)" : name },
    {
      label: "Hit rate",
      number: true,
      text: ({ hits, misses }) =>
        hits + misses === 0 ? "–" : `≈ ${partText(hits / (hits + misses))}`,
    },
    modelColumn("Calls saved", ({ savedCalls }) => `≈ ${countText(savedCalls)}`),
    modelColumn("Time saved", ({ savedS }) => `≈ ${durationText(savedS)}`),
    modelColumn("Model calls", ({ modelCalls }) => countText(modelCalls)),
    modelColumn("Mean call", ({ computeS }) => timeText(computeS * 1e6)),
    countColumn("Leases", "leases"),
    countColumn("Waiters", "waiters"),
    countColumn("Coalesced", "coalesced"),
    countColumn("Stale hits", "staleHits"),
    { label: "Lookups", number: true, text: (row) => `≈ ${countText(row.hits + row.misses)}` },
    { label: "Keys", number: true, text: (it) => estimated(!it.isExact, countText(it.keys)) },
    { label: "Memory", number: true, text: (it) => estimated(!it.isExact, bytesText(it.bytes)) },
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
