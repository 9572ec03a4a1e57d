// Draws the README's chart: the reads, loads and memory of tables, beside packed rows in Redis.
import { figuresByRun } from "./bars.ts";
import { escaped, FONT } from "./chart.ts";
import type { Report } from "./report.ts";
import { median } from "./statistics.ts";
import type { Metric } from "../workloads/workload.ts";

interface Panel {
  readonly title: string;
  /** The end of the workloads' names. */
  readonly workload: string;
  readonly metric: Metric;
  format(value: number): string;
}

/** The label and color of each bar in a row, by the server's name in the samples. */
const SERIES: Readonly<Record<string, { label: string; fill: string }>> = {
  mayfly: { label: "mayfly, table", fill: "#16a06a" },
  redis: { label: "Redis, packed", fill: "#d9694c" },
};

/** The label of each row in a panel, and its table's shape in the workload `versioned`. */
const ROWS: readonly (readonly [label: string, shape: string])[] = [
  ["10 float32", "10"],
  ["50 float32", "50"],
  ["Mixed types, string keys", "mixed"],
  ["200 float32, of which 3 are read", "3of200"],
  ["A vector of 1,536 float32", "vector"],
];

/** The panels fill the chart's columns from left to right, and then from top to bottom. */
const PANELS: readonly Panel[] = [
  {
    title: "Reading 1,000 IDs in Python (less is better)",
    workload: "read 1000",
    metric: "latencyUsP50",
    format: milliseconds,
  },
  {
    title: "Reading one ID in Python (less is better)",
    workload: "read 1",
    metric: "latencyUsP50",
    format: (us) => `${rounded(us)} µs`,
  },
  {
    title: "Rows loaded per second (more is better)",
    workload: "load",
    metric: "throughputPerS",
    format: rounded,
  },
  {
    title: "Bytes per row of one version (less is better)",
    workload: "memory",
    metric: "bytesPerKey",
    format: rounded,
  },
];

/** The chart has its own background, because a page's theme can differ from the browser's. */
const STYLE = "<style>.card{fill:#fff;stroke:#d1d9e0}text{fill:#1f2328;font-size:12px}" +
  ".title{font-size:15px;font-weight:600}.row{font-size:13px;font-weight:600}" +
  "@media(prefers-color-scheme:dark){.card{fill:#0d1117;stroke:#3d444d}text{fill:#e6edf3}}</style>";

const MARGIN = 20;
const PANEL_WIDTH = 400;
const PANEL_COLUMNS = 2;
const LABEL_WIDTH = 96;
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
  for (const [label, shape] of ROWS) {
    const workload = `versioned ${shape} ${panel.workload}`;
    const bars = Object.entries(SERIES).map(([server, style]) => {
      const figures = figuresByRun(report.samples, server, workload, panel.metric);
      return { ...style, value: median([...figures.values()]) };
    }).filter(({ value }) => value > 0 && value < Infinity);
    if (bars.length === 0) continue;
    const max = Math.max(...bars.map(({ value }) => value));
    y += ROW_GAP;
    parts.push(text(left, y, label, "row"));
    for (const { label, fill, value } of bars) {
      y += LINE_HEIGHT;
      const x = left + LABEL_WIDTH;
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
    "<title>Reads, loads and memory of mayfly's tables, and of packed rows in Redis</title>",
    STYLE,
    `<rect class="card" x="0.5" y="0.5" width="${width - 1}" height="${height - 1}" rx="6"/>`,
    ...parts,
    "</svg>\n",
  ].join("\n");
}
