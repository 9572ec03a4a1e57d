// The headline figures at the top of a page.
import { setText, setTextWithUnits } from "./dom.js";
import { callTexts } from "./model_calls.js";
import { bytesText, countText, partText, pluralText, timeText } from "./number_texts.js";

/** Their functions receive `now`, `last(field)`, and `recent(...fields)` for the last minute's events. */
export const OVERVIEW_TILES = [
  {
    id: "overview-saved-calls",
    label: "Model calls saved",
    figure: ({ now }) => callTexts(now).saved,
    detail: ({ now }) => `${callTexts(now).made} made, since the start`,
  },
  {
    id: "requests",
    label: "Commands per second",
    figure: ({ last }) => countText(last("commandsPerS")),
    detail: ({ last, now }) => {
      if (last("errorsPerS") > 0) return `${countText(last("errorsPerS"))} errors per second`;
      if (now.errors > 0) return `${pluralText(now.errors, "error")} so far`;
      return now.proxy === undefined ? "no errors" : "no failed commands";
    },
  },
  {
    id: "hits",
    label: "Hit rate",
    figure: ({ last }) => {
      const all = last("hitsPerS") + last("missesPerS");
      return all === 0 ? "–" : partText(last("hitsPerS") / all);
    },
    detail: ({ last }) => `${countText(last("missesPerS"))} misses per second`,
  },
  {
    id: "p99",
    label: "Service time, p99",
    figure: ({ last }) => last("p99Us") === 0 ? "–" : `≈ ${timeText(last("p99Us"))}`,
    detail: ({ last }) => last("p50Us") === 0 ? "idle" : `p50 ≈ ${timeText(last("p50Us"))}`,
  },
  {
    id: "memory",
    label: "Memory used",
    figure: ({ now }) => bytesText(now.memory.usedBytes),
    detail: ({ now: { memory: { limitBytes, refusedWrites } } }) =>
      `of ${bytesText(limitBytes)}` +
      (refusedWrites === 0 ? "" : `, ${pluralText(refusedWrites, "write")} refused`),
    isWarning: ({ now, recent }) => now.memory.isNearlyFull > 0 || recent("refusedPerS") > 0,
    part: ({ now }) => now.memory.usedBytes / now.memory.limitBytes,
  },
  {
    id: "keys",
    label: "Keys",
    figure: ({ last }) => countText(last("keys")),
    detail: ({ now }) => `${countText(now.expiredKeys)} expired so far`,
  },
  {
    id: "evicted",
    label: "Keys evicted",
    figure: ({ now }) => countText(now.evictedKeys),
    detail: ({ recent }) => `${countText(recent("evictedPerS"))} in the last minute`,
    isWarning: ({ recent }) => recent("evictedPerS") > 0,
  },
  {
    id: "clients",
    label: "Clients",
    figure: ({ last }) => countText(last("clients")),
    detail: ({ now }) => `of ${countText(now.clientsMax)}`,
    part: ({ last, now }) => last("clients") / now.clientsMax,
  },
];

const RESPONSE_FIELDS = ["proxy2xxPerS", "proxy3xxPerS", "proxy4xxPerS", "proxy5xxPerS"];

export const PROXY_TILES = [
  {
    id: "proxy-responses",
    label: "Proxy responses, last minute",
    figure: ({ recent }) => countText(recent(...RESPONSE_FIELDS)),
    detail: ({ recent }) => `${countText(recent("abandonedPerS"))} abandoned by their clients`,
  },
  {
    id: "proxy-errors",
    label: "Proxy errors, last minute",
    figure: ({ recent }) => countText(recent("proxy4xxPerS", "proxy5xxPerS", "brokenPerS")),
    detail: ({ recent }) =>
      [["4xx", "proxy4xxPerS"], ["5xx", "proxy5xxPerS"], ["broken", "brokenPerS"]]
        .map(([label, field]) => `${label}: ${countText(recent(field))}`).join(", "),
  },
  {
    id: "proxy-clients",
    label: "Proxy clients",
    figure: ({ now }) => countText(now.proxy.clients),
    detail: ({ now }) => `open requests: ${countText(now.proxy.openRequests)}`,
  },
];

/** Totals since the start. Each function receives the `disk` part of a message. */
export const DISK_TILES = [
  {
    id: "disk-hits",
    label: "Hits from disk",
    figure: ({ hits, memoryHits }) => hits === 0 ? "–" : partText(hits / (hits + memoryHits)),
    detail: ({ hits, memoryHits }) =>
      `${countText(hits)}, and ${countText(memoryHits)} from memory`,
  },
  {
    id: "disk-latency",
    label: "Disk read, p99",
    figure: ({ readUsP99 }) => readUsP99 === 0 ? "–" : timeText(readUsP99),
    detail: ({ readUsP50 }) => readUsP50 === 0 ? "no reads" : `p50 ${timeText(readUsP50)}`,
  },
  {
    id: "disk-used",
    label: "Disk cache used",
    figure: ({ usedBytes }) => bytesText(usedBytes),
    detail: ({ sizeBytes }) => `of ${bytesText(sizeBytes)}`,
    part: ({ usedBytes, sizeBytes }) => usedBytes / Math.max(1, sizeBytes),
  },
  {
    id: "disk-keys",
    label: "Keys on disk",
    figure: ({ keys }) => countText(keys),
    detail: ({ status }) => `status: ${status}`,
  },
  {
    id: "disk-evictions",
    label: "Disk cache evictions",
    figure: (disk) => countText(evictions(disk).reduce((sum, [, count]) => sum + count, 0)),
    detail: (disk) =>
      evictions(disk).map(([cause, count]) => `${cause} ${countText(count)}`).join(", ") || "none",
  },
  {
    id: "disk-wear",
    label: "Drive writes per day",
    figure: ({ driveWritesPerDay }) => driveWritesPerDay.toFixed(2),
    detail: ({ writtenBytesPerDay }) => `${bytesText(writtenBytesPerDay)} per day`,
  },
];

/** Returns the causes that have occurred, each with its count. */
function evictions(disk) {
  return Object.entries(disk).filter(([name, count]) => name.startsWith("evicted_") && count > 0)
    .map(([name, count]) => [name.split("_").slice(1).join(" "), count]);
}

export class Tiles {
  #tiles;

  /**
   * A tile has `id`, `label`, `figure(data)` and `detail(data)`. It may have `part(data)` for a bar,
   * and `isWarning(data)`.
   */
  constructor(parent, tiles) {
    this.#tiles = tiles.map((tile) => {
      const box = document.createElement("div");
      box.className = "tile";
      box.id = `tile-${tile.id}`;
      const label = document.createElement("dt"), value = document.createElement("dd");
      const figure = document.createElement("div"), detail = document.createElement("div");
      label.textContent = tile.label;
      figure.className = "figure";
      figure.textContent = "–";
      detail.className = "detail";
      value.append(figure, detail);
      let bar = null;
      if (tile.part !== undefined) {
        bar = document.createElement("progress");
        bar.max = 1;
        bar.value = 0;
        bar.setAttribute("aria-label", `${tile.label}, share of the limit`);
        value.append(bar);
      }
      box.append(label, value);
      parent.append(box);
      return { ...tile, elements: { box, figure, detail, bar } };
    });
  }

  show(data) {
    for (const { figure, detail, part, isWarning, elements } of this.#tiles) {
      const text = figure(data);
      setText(elements.figure, text);
      elements.figure.style.setProperty("--characters", String(text.length));
      setTextWithUnits(elements.detail, detail(data));
      elements.box.classList.toggle("warning", isWarning?.(data) ?? false);
      if (part !== undefined) elements.bar.value = part(data);
    }
  }
}
