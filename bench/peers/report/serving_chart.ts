// Draws the README's chart: the time to a matrix, and capacity and CPU time on inference workloads.
import { figuresByRun } from "./bars.ts";
import { escaped, FONT } from "./chart.ts";
import type { Report } from "./report.ts";
import { median } from "./statistics.ts";
import type { Metric } from "../workloads/workload.ts";

type Row = readonly [label: string, workload: string, metric: Metric];

/** The label and color of each bar in a row, by the server's name in the samples. */
type Series = Readonly<Record<string, { label: string; fill: string }>>;

interface Panel {
  readonly title: string;
  readonly series: Series;
  /** The space for the labels of the series, in pixels. */
  readonly labelWidth: number;
  readonly rows: readonly Row[];
  format(value: number): string;
}

const SERVERS: Series = {
  mayfly: { label: "mayfly", fill: "#16a06a" },
  redis: { label: "Redis", fill: "#d9694c" },
  valkey: { label: "Valkey", fill: "#6c7fd8" },
  "redis-tuned": { label: "Redis, tuned", fill: "#e8b3a4" },
  "valkey-tuned": { label: "Valkey, tuned", fill: "#b3bdeb" },
};

const HMATRIX = { ...SERVERS.mayfly, label: "mayfly, HMATRIX" };
const BY_HAND = { ...SERVERS["redis-tuned"], label: "Redis, by hand" };

/** The panels fill the chart's columns from left to right, and then from top to bottom. */
const PANELS: readonly Panel[] = [
  {
    title: "Time to a matrix in Python (less is better)",
    series: {
      mayfly: HMATRIX,
      redis: { ...SERVERS.redis, label: "Redis, pipeline" },
      "redis-by-hand": BY_HAND,
      "redis-packed": { ...BY_HAND, label: "Redis, pre-packed" },
    },
    labelWidth: 116,
    rows: [["1,000 entities of 50 features", "matrix 1000x50", "latencyUsP50"]],
    format: milliseconds,
  },
  {
    title: "The same from a Feast store (less is better)",
    series: {
      mayfly: HMATRIX,
      "mayfly-example": { label: "mayfly, example", fill: "#8fd4b8" },
      redis: { ...SERVERS.redis, label: "Redis, Feast's API" },
      "redis-by-hand": BY_HAND,
    },
    labelWidth: 116,
    rows: [["100 entities of 50 features", "matrix feast 100x50", "latencyUsP50"]],
    format: milliseconds,
  },
  {
    title: "Items held in RSS (more is better)",
    series: SERVERS,
    labelWidth: 88,
    rows: [
      ["Rows of 50 features in 1 GiB", "features memory 50", "itemsIn1Gib"],
      ["Rows of 50 features in 256 MiB", "features memory 50", "itemsIn256Mib"],
      ["Rows with 10 field TTLs in 1 GiB", "field_ttls memory 50", "itemsIn1Gib"],
      ["Decimal vectors in 1 GiB, by the proxy", "embeddings memory decimals", "itemsIn1Gib"],
      ["Float32 vectors in 1 GiB", "embeddings memory float32", "itemsIn1Gib"],
      ["Predictions in 1 GiB", "predictions memory 64 bytes", "itemsIn1Gib"],
    ],
    format: (count) => rounded(count),
  },
  {
    title: "Server CPU per request (less is better)",
    series: SERVERS,
    labelWidth: 88,
    rows: [
      ["HSET of 50 features", "features hset 50", "cpuUsPerOp"],
      ["HMGET of 50 features", "features hmget 50", "cpuUsPerOp"],
      ["HSETEX of 10 of 50 features", "field_ttls hsetex ten of 50", "cpuUsPerOp"],
      ["SET of a float32 vector", "embeddings set", "cpuUsPerOp"],
      ["MGET of 32 float32 vectors", "embeddings mget", "cpuUsPerOp"],
      ["GET of a prediction", "predictions get", "cpuUsPerOp"],
    ],
    format: (us) => `${rounded(us)} µs`,
  },
];

/** The chart has its own background, because a page's theme can differ from the browser's. */
const STYLE = "<style>.card{fill:#fff;stroke:#d1d9e0}text{fill:#1f2328;font-size:12px}" +
  ".title{font-size:15px;font-weight:600}.row{font-size:13px;font-weight:600}" +
  "@media(prefers-color-scheme:dark){.card{fill:#0d1117;stroke:#3d444d}text{fill:#e6edf3}}</style>";

const MARGIN = 20;
const PANEL_WIDTH = 400;
const PANEL_COLUMNS = 2;
const BAR_WIDTH_MAX = 220;
const BAR_HEIGHT = 12;
const LINE_HEIGHT = 16;
const ROW_GAP = 26;

function rounded(value: number): string {
  return value.toLocaleString("en-US", { maximumSignificantDigits: 3 });
}

function milliseconds(us: number): string {
  return `${(us / 1000).toLocaleString("en-US", { maximumSignificantDigits: 2 })} ms`;
}

function text(x: number, y: number, content: string, className: string = "value"): string {
  return `<text x="${x}" y="${y}" class="${className}">${escaped(content)}</text>`;
}

/**
 * Returns the elements of a panel and its lower edge. A panel without figures is empty. Each row has
 * its own scale, from zero.
 */
function drawPanel(
  report: Report,
  panel: Panel,
  left: number,
  top: number,
): { parts: string[]; end: number } {
  let y = top + MARGIN + 12;
  const parts = [text(left, y, panel.title, "title")];
  for (const [label, workload, metric] of panel.rows) {
    const bars = Object.entries(panel.series).map(([server, style]) => {
      const figures = figuresByRun(report.samples, server, workload, metric);
      return { ...style, value: median([...figures.values()]) };
    }).filter(({ value }) => value > 0 && value < Infinity);
    if (bars.length === 0) continue;
    const max = Math.max(...bars.map(({ value }) => value));
    y += ROW_GAP;
    parts.push(text(left, y, label, "row"));
    for (const { label, fill, value } of bars) {
      y += LINE_HEIGHT;
      const x = left + panel.labelWidth;
      const width = Math.max(1, Math.round(value / max * BAR_WIDTH_MAX));
      parts.push(
        text(left, y, label),
        `<rect x="${x}" y="${y - 10}" width="${width}" height="${BAR_HEIGHT}" fill="${fill}"/>`,
        text(x + width + 6, y, panel.format(value)),
      );
    }
  }
  return parts.length === 1 ? { parts: [], end: top } : { parts, end: y };
}

/** Returns the chart as SVG, or null if the report has none of its workloads. */
export function servingChart(report: Report): string | null {
  const parts: string[] = [];
  let bottom = 0;
  for (let first = 0; first < PANELS.length; first += PANEL_COLUMNS) {
    const panels = PANELS.slice(first, first + PANEL_COLUMNS)
      .map((panel, column) => drawPanel(report, panel, MARGIN + column * PANEL_WIDTH, bottom));
    parts.push(...panels.flatMap((panel) => panel.parts));
    bottom = Math.max(...panels.map(({ end }) => end));
  }
  if (parts.length === 0) return null;
  const width = MARGIN + PANEL_COLUMNS * PANEL_WIDTH;
  const height = bottom + MARGIN;
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" width="${width}" height="${height}" ` +
    `viewBox="0 0 ${width} ${height}" role="img" font-family="${FONT}">`,
    "<title>Time to a matrix, capacity and CPU time of mayfly, Redis and Valkey</title>",
    STYLE,
    `<rect class="card" x="0.5" y="0.5" width="${width - 1}" height="${height - 1}" rx="6"/>`,
    ...parts,
    "</svg>\n",
  ].join("\n");
}
