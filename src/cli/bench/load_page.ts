// The report of a paced load, as a self-contained HTML page.
import type { LoadInterval } from "./paced_load.ts";

const WIDTH = 800;
const HEIGHT = 220;
const STYLE = "body{font:16px system-ui;max-width:52rem;margin:2rem auto;padding:0 1rem}" +
  "svg{width:100%;height:auto;background:#f6f6f6}table{border-collapse:collapse;width:100%}" +
  "td,th{text-align:right;padding:.2rem .6rem;border-bottom:1px solid #ddd}" +
  "text{font:12px system-ui}polyline{fill:none;stroke-width:2}";

type Line = readonly [name: string, color: string, of: (interval: LoadInterval) => number];

export function loadPage(title: string, all: LoadInterval, parts: readonly LoadInterval[]): string {
  const rows = [...parts, all].map((each, i) =>
    `<tr><th>${i === parts.length ? "all" : `${each.seconds} s`}</th>${
      cells(each).map((cell) => `<td>${cell}</td>`).join("")
    }</tr>`
  ).join("\n");
  return `<!doctype html>
<html lang="en"><meta charset="utf-8"><title>${escaped(title)}</title><style>${STYLE}</style>
<h1>${escaped(title)}</h1>
<h2>Latency, ms</h2>
${
  chart(parts, [
    ["p99", "#c33", (each) => each.p99 / 1000],
    ["p50", "#36c", (each) => each.p50 / 1000],
  ])
}
<h2>Requests</h2>
${
  chart(parts, [
    ["requests", "#393", (each) => each.requests],
    ["errors", "#c33", (each) => each.errors],
  ])
}
<h2>By interval</h2>
<table><tr><th>until</th><th>clients</th><th>requests</th><th>errors</th><th>p50 ms</th><th>p99 ms</th><th>max ms</th></tr>
${rows}
</table></html>
`;
}

function cells({ clients, requests, errors, p50, p99, max }: LoadInterval): (string | number)[] {
  return [clients, requests, errors, ...[p50, p99, max].map((us) => (us / 1000).toFixed(2))];
}

function chart(parts: readonly LoadInterval[], lines: readonly Line[]): string {
  const top = Math.max(1e-3, ...lines.flatMap(([, , of]) => parts.map(of)));
  const drawn = lines.map(([name, color, of], place) => {
    const points = parts.map((each, i) => {
      const x = (i + 0.5) / parts.length * WIDTH, y = HEIGHT - of(each) / top * (HEIGHT - 20);
      return `${x.toFixed(1)},${y.toFixed(1)}`;
    });
    return `<polyline stroke="${color}" points="${points.join(" ")}"/>` +
      `<text x="${60 + place * 80}" y="14" fill="${color}">${name}</text>`;
  });
  const scale = `<text x="4" y="14">${Number(top.toPrecision(3))}</text>`;
  return `<svg viewBox="0 0 ${WIDTH} ${HEIGHT}">${scale}${drawn.join("")}</svg>`;
}

function escaped(text: string): string {
  return text.replace(/[&<>"]/g, (char) => `&#${char.charCodeAt(0)};`);
}
