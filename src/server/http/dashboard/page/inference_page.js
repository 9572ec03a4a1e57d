// The Inference page: what the cache saves per key prefix, and the search indexes.
import { COUNT_INCREMENTS } from "./chart_list.js";
import { TimeChart } from "./charts.js";
import { DataTable } from "./data_table.js";
import { InferenceHistory, total } from "./inference_history.js";
import { bytesText, countText, durationText, partText, timeText } from "./number_texts.js";
import { Tiles } from "./tiles.js";

const TILES = [
  {
    id: "saved-calls",
    label: "Model calls saved",
    figure: ({ sum }) => countText(sum("savedCalls")),
    detail: ({ last }) => `${countText(last("savedCallsPerS"))} per second`,
  },
  {
    id: "saved-time",
    label: "Model time saved",
    figure: ({ sum }) => durationText(sum("savedS")),
    detail: () => "hits × mean call time",
  },
  {
    id: "model-calls",
    label: "Model calls",
    figure: ({ sum }) => countText(sum("modelCalls")),
    detail: ({ last }) => `${countText(last("modelCallsPerS"))} per second`,
  },
  {
    id: "coalesced",
    label: "Coalesced reads",
    figure: ({ sum }) => countText(sum("coalesced")),
    detail: ({ last }) => `${countText(last("coalescedPerS"))} per second`,
  },
  {
    id: "stale",
    label: "Stale hits",
    figure: ({ sum }) => countText(sum("staleHits")),
    detail: ({ last }) => `${countText(last("staleHitsPerS"))} per second`,
  },
  {
    id: "leases",
    label: "Active leases",
    figure: ({ sum }) => countText(sum("leases")),
    detail: ({ sum }) => `${countText(sum("waiters"))} waiting`,
  },
];

/** A series is `[label, colour, field]`. */
function countChart(id, title, series) {
  return {
    id,
    title,
    text: countText,
    increments: COUNT_INCREMENTS,
    high: 4,
    series: series.map(([label, colour]) => ({ label, colour, fill: true })),
    data: (samples) => series.map(([, , field]) => samples.column(field)),
  };
}

const CHARTS = [
  countChart("model-calls", "Model calls per second", [
    ["saved", "c2", "savedCallsPerS"],
    ["made", "c3", "modelCallsPerS"],
  ]),
  countChart("stampedes", "Misses avoided per second", [
    ["stale hits", "c4", "staleHitsPerS"],
    ["coalesced reads", "c1", "coalescedPerS"],
  ]),
  countChart("leases", "Leases and waiters", [
    ["active leases", "c1", "leases"],
    ["waiters", "c6", "waiters"],
  ]),
];

function countColumn(label, field) {
  return { label, number: true, text: (row) => countText(row[field]) };
}

/** A figure that is unknown until the server has seen a model call. */
function modelColumn(label, text) {
  return { label, number: true, text: (row) => row.modelCalls === 0 ? "–" : text(row) };
}

const PREFIXES = {
  id: "namespaces",
  title: "Key prefixes",
  empty: "No keys yet. A prefix is the part of a key before its first colon.",
  columns: [
    { label: "Prefix", mono: true, whole: true, text: ({ name }) => name === "" ? "(none)" : name },
    {
      label: "Hit rate",
      number: true,
      text: ({ hits, misses }) => hits + misses === 0 ? "–" : partText(hits / (hits + misses)),
    },
    modelColumn("Calls saved", ({ savedCalls }) => countText(savedCalls)),
    modelColumn("Time saved", ({ savedS }) => durationText(savedS)),
    modelColumn("Model calls", ({ modelCalls }) => countText(modelCalls)),
    modelColumn("Mean call", ({ computeS }) => timeText(computeS * 1e6)),
    countColumn("Leases", "leases"),
    countColumn("Waiters", "waiters"),
    countColumn("Coalesced", "coalesced"),
    countColumn("Stale hits", "staleHits"),
    { label: "Lookups", number: true, text: ({ hits, misses }) => countText(hits + misses) },
    countColumn("Keys", "keys"),
    { label: "Memory", number: true, text: ({ bytes }) => bytesText(bytes) },
    { label: "Rule", mono: true, whole: true, text: ({ rules }) => rules.join("\n") || "–" },
  ],
};

const INDEXES = {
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

export class InferencePage {
  #history;
  #tiles;
  #charts;
  #prefixes;
  #indexes;
  #hint;

  constructor(root, samplesMax) {
    this.#history = new InferenceHistory(samplesMax);
    this.#tiles = new Tiles(root.querySelector(".tiles"), TILES);
    this.#charts = CHARTS.map((spec) => new TimeChart(root.querySelector(".charts"), spec));
    this.#prefixes = new DataTable(root.querySelector("#prefixes"), PREFIXES);
    this.#indexes = new DataTable(root.querySelector("#indexes"), INDEXES);
    this.#hint = root.querySelector("#inference-hint");
  }

  get charts() {
    return this.#charts;
  }

  get samples() {
    return this.#history.samples;
  }

  show(now) {
    this.#history.add(now);
    const sum = (field) => total(now.namespaces, field);
    this.#tiles.show({ sum, last: (field) => this.samples.last(field) });
    this.#hint.hidden = sum("modelCalls") > 0;
    this.#prefixes.show(now.namespaces);
    this.#indexes.show(this.#history.indexes);
  }
}
