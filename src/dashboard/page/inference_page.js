// The Inference page: what the cache saves per model and per key prefix, the health of the
// proxy's upstreams, and the search indexes.
import { BYTE_INCREMENTS, COUNT_INCREMENTS, SHARE_AXIS } from "./chart_list.js";
import { TimeChart } from "./charts.js";
import { DataTable } from "./data_table.js";
import {
  INDEXES,
  MODELS,
  PREFIXES,
  REASONS,
  REQUESTS,
  ROUTES,
  UPSTREAMS,
} from "./inference_tables.js";
import { callTexts, leasedPrefixes } from "./model_calls.js";
import {
  bytesText,
  countText,
  durationText,
  estimated,
  modelTimeText,
  partText,
  rangeText,
  timeText,
} from "./number_texts.js";
import { QueryRates } from "./query_rates.js";
import { Tiles } from "./tiles.js";

const IS_ESTIMATED = "isAnswerCountEstimated";

/**
 * The page's tiles. Their functions receive `models(field)` and `prefixes(field)`, which sum a
 * field, and `rate(field)`, which describes a history field over the chosen period.
 */
const TILES = [
  {
    id: "saved-calls",
    label: "Model calls saved",
    figure: ({ now }) => callTexts(now).saved,
    detail: ({ rate }) => rate("savedCallsPerS"),
  },
  {
    id: "model-calls",
    label: "Model calls made",
    figure: ({ now }) => callTexts(now).made,
    detail: ({ rate }) => rate("modelCallsPerS"),
  },
  {
    id: "saved-time",
    label: "Model time saved",
    figure: ({ models, prefixes }) => modelTimeText(models("savedMs") / 1000 + prefixes("savedS")),
    detail: () => "an estimate",
  },
  {
    id: "saved-inputs",
    label: "Inputs saved",
    needsProxy: true,
    figure: ({ models }) => countText(models("savedInputs")),
    detail: () => "texts, rows or prompts",
  },
  {
    id: "saved-share",
    label: "Share of inputs saved",
    needsProxy: true,
    figure: ({ models }) =>
      models("inputs") === 0 ? "–" : partText(models("savedInputs") / models("inputs")),
    detail: ({ models }) => `of ${countText(models("inputs"))} cacheable inputs`,
  },
  {
    id: "saved-tokens",
    label: "Tokens saved",
    needsProxy: true,
    figure: ({ models }) =>
      estimated(models("cachedInputs") > 0, countText(Math.round(models("savedTokens")))),
    detail: ({ rate }) => rate("savedTokensPerS"),
  },
  {
    id: "answers",
    label: "Cached answers",
    needsProxy: true,
    figure: ({ last }) => answersText(last, countText(last("cachedAnswers"))),
    detail: ({ last, now }) => {
      if (isUnsampled(last)) return "too few among the keys to estimate";
      return (last(IS_ESTIMATED) ? "an estimate" : "counted") +
        (now.nodes === null ? "" : ", this node");
    },
  },
  {
    id: "answer-bytes",
    label: "Size of answers",
    needsProxy: true,
    figure: ({ last }) => answersText(last, bytesText(last("cachedAnswerBytes"))),
    detail: ({ now }) => `in memory, of ${bytesText(now.memory.limitBytes)}`,
  },
  waitTile("hit", "Hits, p99"),
  waitTile("miss", "Misses, p99"),
  {
    id: "coalesced",
    label: "Coalesced",
    figure: ({ models, prefixes }) => countText(models("collapsed") + prefixes("coalesced")),
    detail: ({ rate }) => rate("coalescedPerS"),
  },
  {
    id: "stale",
    label: "Stale hits",
    needsProxy: false,
    figure: ({ prefixes }) => countText(prefixes("staleHits")),
    detail: ({ rate }) => rate("staleHitsPerS"),
  },
  {
    id: "leases",
    label: "Active leases",
    figure: ({ now }) => countText(total(now.namespaces, "leases")),
    detail: ({ now }) => `${countText(total(now.namespaces, "waiters"))} waiting`,
  },
];

const RESPONSES = [
  ["2xx", "c2", "proxy2xxPerS"],
  ["3xx", "c7", "proxy3xxPerS"],
  ["4xx", "c3", "proxy4xxPerS"],
  ["5xx", "bad", "proxy5xxPerS"],
];
const FAILURES = [
  ["no connection", "bad", "upstreamConnectPerS"],
  ["cut", "c7", "upstreamCutPerS"],
  ["timeout", "c1", "upstreamTimeoutPerS"],
  ["5xx", "c4", "upstream5xxPerS"],
  ["429", "c3", "upstream429PerS"],
];

const SHARE_CHART = {
  id: "saved-share",
  title: "Share of inputs saved",
  ...SHARE_AXIS,
  series: [{ label: "of cacheable inputs", colour: "c2", fill: true }],
  data: (samples) => {
    const saved = samples.column("savedInputsPerS");
    // A sample may be taken between the updates of the two counters.
    const share = (inputs, i) => inputs ? Math.min(1, saved[i] / inputs) : null;
    return [samples.column("inputsPerS").map(share)];
  },
};

const ANSWER_CHARTS = [
  countChart("answers", "Cached answers", [["answers", "c4", "cachedAnswers"]]),
  {
    ...countChart("answer-bytes", "Size of answers", [["in memory", "c1", "cachedAnswerBytes"]]),
    text: bytesText,
    increments: BYTE_INCREMENTS,
    high: 1024,
  },
].map((chart) => ({ ...chart, isEstimate: (samples, i) => samples.column(IS_ESTIMATED)[i] > 0 }));

const FIRST_BYTE_CHART = {
  id: "first-byte",
  title: "Upstream time to first byte",
  text: (ms) => timeText(ms * 1000),
  high: 10,
  series: [{ label: "p50", colour: "c2" }, { label: "p99", colour: "c6" }],
  // A second without a response has no time.
  data: (samples) =>
    ["firstByteMsP50", "firstByteMsP99"].map((field) =>
      samples.column(field).map((ms) => ms || null)
    ),
};

/** Whether a sample of the keys had no answer. Beside a large table, there may still be some. */
function isUnsampled(last) {
  return last(IS_ESTIMATED) > 0 && last("cachedAnswers") === 0;
}

function answersText(last, text) {
  return isUnsampled(last) ? "–" : estimated(last(IS_ESTIMATED), text);
}

function waitTile(outcome, label) {
  const text = (ms) => ms === 0 ? "–" : timeText(1000 * ms);
  return {
    id: `${outcome}-time`,
    label,
    needsProxy: true,
    figure: ({ last }) => text(last(`${outcome}MsP99`)),
    detail: ({ last }) => `p50 ${text(last(`${outcome}MsP50`))}, last minute`,
  };
}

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

/**
 * Returns the page's charts. The model calls that were made have their own chart, because they
 * would be invisible on the scale of those that the cache saved.
 */
function chartList(hasProxy) {
  return [
    countChart("saved-calls", "Model calls saved per second", [["saved", "c2", "savedCallsPerS"]]),
    countChart("model-calls", "Model calls made per second", [
      ["made", "c3", "modelCallsPerS"],
      ...hasProxy ? [["of these, passed through", "c5", "bypassedPerS"]] : [],
    ]),
    SHARE_CHART,
    ...hasProxy ? ANSWER_CHARTS : [],
    countChart("stampedes", "Stampede protection", [
      ["coalesced/s", "c1", "coalescedPerS"],
      ["stale hits/s", "c4", "staleHitsPerS"],
      ["leases", "c7", "leases"],
      ["waiters", "c6", "waiters"],
    ]),
    ...hasProxy
      ? [
        { ...countChart("responses", "Proxy responses per second", RESPONSES), stacked: true },
        { ...countChart("failures", "Upstream failures per second", FAILURES), stacked: true },
        FIRST_BYTE_CHART,
      ]
      : [],
  ];
}

function total(rows, field) {
  return rows.reduce((sum, row) => sum + row[field], 0);
}

export class InferencePage {
  charts;
  /** The last 15 minutes, for the tiles' current values. */
  #seconds;
  #queryRates = new QueryRates();
  #tiles;
  /** The proxy's tables. Each ID is also that of its element, and of its rows in the feed. */
  #proxyTables;
  #prefixes;
  #indexes;
  #hint;
  #now = null;

  constructor(root, seconds, { hasProxy, upstreams }) {
    const find = (selector) => root.querySelector(selector);
    this.#seconds = seconds;
    this.charts = chartList(hasProxy).map((spec) => new TimeChart(find(".charts"), spec));
    const tiles = TILES.filter(({ needsProxy = hasProxy }) => needsProxy === hasProxy);
    this.#tiles = new Tiles(find(".tiles"), tiles);
    this.#proxyTables = [ROUTES, MODELS, REASONS, REQUESTS].map((spec) => {
      find(`#${spec.id}`).hidden = !hasProxy;
      return [spec.id, new DataTable(find(`#${spec.id}`), spec)];
    });
    find("#upstreams").hidden = !hasProxy;
    new DataTable(find("#upstreams"), UPSTREAMS).show(upstreams);
    this.#prefixes = new DataTable(find("#prefixes"), PREFIXES);
    this.#indexes = new DataTable(find("#indexes"), INDEXES);
    this.#hint = hasProxy ? null : find("#inference-hint");
  }

  show(now) {
    this.#now = now;
    this.#queryRates.add(now);
    const { namespaces } = now;
    if (this.#hint !== null) this.#hint.hidden = total(namespaces, "modelCalls") > 0;
    for (const [id, table] of this.#proxyTables) table.show(now[id]);
    this.#prefixes.show(namespaces);
    this.#indexes.show(this.#queryRates.indexes);
  }

  /** Shows the totals, with their mean rates over the last `windowS` seconds of the samples. */
  showPeriod(samples, windowS) {
    const now = this.#now;
    if (now === null) return;
    const rate = (field) => {
      const { mean, spanS } = samples.meanRate(field, windowS);
      const isWhole = spanS >= windowS - samples.stepS - 1;
      const period = isWhole ? rangeText(windowS) : durationText(Math.round(spanS));
      return `${countText(mean)}/s over ${period}`;
    };
    this.#tiles.show({
      now,
      rate,
      last: (field) => this.#seconds.last(field),
      models: (field) => total(now.models, field),
      prefixes: (field) => total(leasedPrefixes(now), field),
    });
  }
}
