// The charts of the overview page, and the sample fields that each one shows.
import { heatMap } from "./heat_map.js";
import { bytesText, countText, partText, timeText } from "./number_texts.js";

const FAMILY_COLOURS = ["c1", "c2", "c3", "c4", "c5", "c6", "c7"];
const FAMILY_LABELS = {
  read: "reads",
  write: "writes",
  delete: "deletes",
  expiry: "expiry",
  keys: "keys",
  connection: "connection",
  server: "server",
};

/** Tick increments for counts, which are integers. */
export const COUNT_INCREMENTS = Array.from(
  { length: 12 },
  (_, i) => [1, 2, 5].map((digit) => digit * 10 ** i),
).flat();
/** Tick increments for bytes, which are powers of two. */
export const BYTE_INCREMENTS = Array.from({ length: 40 }, (_, i) => 2 ** i);
export const SHARE_AXIS = {
  text: partText,
  mark: (part) => `${Math.round(part * 100)} %`,
  high: 1,
  most: 1,
};
/**
 * If the limit exceeds the used memory by this factor, it is shown only in the legend, because it
 * would flatten the chart.
 */
const LIMIT_SHOWN_MAX = 4;

/** The charts, in their order on the page. */
export function chartList({ families, heatExponentFirst, hasLog }) {
  const log = hasLog ? "WAL" : "WAL (off)";
  return [
    {
      id: "commands",
      title: "Commands per second",
      isWide: true,
      stacked: true,
      ...countAxis(10),
      series: families.map((family, i) => ({
        label: FAMILY_LABELS[family] ?? family,
        colour: FAMILY_COLOURS[i % FAMILY_COLOURS.length],
      })),
      data: (samples) => samples.families,
    },
    {
      id: "hit-rate",
      title: "Hit rate",
      ...SHARE_AXIS,
      series: [{ label: "hits per lookup", colour: "c2", fill: true }],
      data: (samples) => {
        const misses = samples.column("missesPerS");
        return [
          samples.column("hitsPerS").map((hits, i) => {
            return hits === null || hits + misses[i] === 0 ? null : hits / (hits + misses[i]);
          }),
        ];
      },
    },
    {
      id: "latency",
      title: "Service time, estimated",
      logarithmic: true,
      text: timeText,
      series: [
        { label: "p50", colour: "c2" },
        { label: "p95", colour: "c3" },
        { label: "p99", colour: "c6" },
      ],
      data: timeColumns("p50Us", "p95Us", "p99Us"),
    },
    {
      id: "heat",
      title: "Commands by service time, estimated",
      ...heatMap(heatExponentFirst),
    },
    {
      id: "memory",
      title: "Memory",
      text: bytesText,
      increments: BYTE_INCREMENTS,
      high: 1024 ** 2,
      top: memoryTop,
      series: [
        { label: "used", colour: "c1", fill: true },
        { label: "maxmemory", colour: "bad", dash: [6, 4] },
        { label: "resident", colour: "c7" },
      ],
      data: columns("usedBytes", "limitBytes", "rssBytes"),
    },
    {
      id: "keys",
      title: "Keys",
      ...countAxis(10),
      series: [{ label: "keys", colour: "c4", fill: true }],
      data: columns("keys"),
    },
    {
      id: "removed",
      title: "Expired and evicted per second",
      ...countAxis(10),
      series: [
        { label: "expired", colour: "c3", fill: true },
        { label: "evicted", colour: "c6", fill: true },
      ],
      data: columns("expiredPerS", "evictedPerS"),
    },
    {
      id: "batch",
      title: `${log}: records per write`,
      ...countAxis(4),
      series: [{ label: "mean batch size", colour: "c5", fill: true }],
      data: (samples) => {
        const frames = samples.column("logFramesPerS");
        return [
          samples.column("logRecordsPerS").map((records, i) => {
            return records === null || frames[i] === 0 ? null : records / frames[i];
          }),
        ];
      },
    },
    {
      id: "sync",
      title: `${log}: fsync time`,
      logarithmic: true,
      text: timeText,
      series: [
        { label: "mean", colour: "c1" },
        { label: "maximum (upper bound)", colour: "c3" },
      ],
      data: timeColumns("syncUsMean", "syncUsMax"),
    },
    {
      id: "errors",
      title: "Error replies per second",
      ...countAxis(4),
      series: [
        { label: "errors", colour: "bad", fill: true },
        { label: "writes refused for memory", colour: "c3" },
      ],
      data: columns("errorsPerS", "refusedPerS"),
    },
    {
      id: "clients",
      title: "Clients",
      ...countAxis(4),
      series: [{ label: "connections", colour: "c1", fill: true }],
      data: columns("clients"),
    },
    {
      id: "network",
      title: "Network traffic per second",
      text: bytesText,
      increments: BYTE_INCREMENTS,
      high: 1024,
      series: [{ label: "in", colour: "c2" }, { label: "out", colour: "c1" }],
      data: columns("bytesInPerS", "bytesOutPerS"),
    },
    {
      id: "messages",
      title: "Pub/Sub",
      ...countAxis(4),
      series: [
        { label: "delivered/s", colour: "c1", fill: true },
        { label: "published/s", colour: "c2" },
        { label: "channels", colour: "c5" },
      ],
      data: columns("deliveredPerS", "messagesPerS", "channels"),
    },
    {
      id: "lag",
      title: "Event loop delay",
      text: (ms) => timeText(ms * 1000),
      high: 5,
      series: [{ label: "maximum of all workers", colour: "c6" }],
      data: columns("loopLagMsMax"),
    },
  ];
}

const countAxis = (high) => ({ text: countText, increments: COUNT_INCREMENTS, high });
const columns = (...fields) => (samples) => fields.map((field) => samples.column(field));
/** An idle second has no latency, and a logarithmic axis has no zero. */
const timeColumns = (...fields) => (samples) =>
  fields.map((field) => samples.column(field).map((us) => us === 0 ? null : us));

/** Returns the upper end of the memory axis. */
function memoryTop([used, limit, resident]) {
  const most = Math.max(...used, ...resident), top = Math.max(...limit);
  return top > most * LIMIT_SHOWN_MAX ? most : Math.max(most, top);
}
