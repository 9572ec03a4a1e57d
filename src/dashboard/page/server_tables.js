// The tables about the server itself: slow log, nodes, workers, memory, shards and configuration.
import { DataTable } from "./data_table.js";
import { element } from "./dom.js";
import { stateText } from "./node_health.js";
import { bytesText, clockText, countText, timeText, wholeText } from "./number_texts.js";
import { loggedArgumentText } from "./value_texts.js";

/**
 * The shortest interval for computing a rate. Messages that replay history arrive closer together.
 */
const RATE_S_MIN = 0.5;
const SLOW_LOG_DENIED = "This user has no permission to run SLOWLOG GET.";
const PARAMETERS_DENIED = "This user has no permission to run CONFIG GET.";
const STANDALONE = "This server is standalone. It is not part of a cluster.";

const NODES = {
  id: "nodes",
  title: "Nodes",
  empty: "No node has reported yet.",
  rowClass: ({ state }) => state.toLowerCase(),
  columns: [
    { label: "Node", mono: true, whole: true, text: ({ address }) => address },
    { label: "State", whole: true, text: stateText },
    { label: "Role", text: ({ role }) => role },
    { label: "Shard group", number: true, text: ({ group }) => String(group) },
    { label: "Slots", number: true, text: ({ slots }) => slots === 0 ? "" : wholeText(slots) },
    { label: "Lag, records", number: true, text: ({ behind }) => wholeText(behind) },
  ],
};

const WORKERS = {
  id: "workers",
  title: "Workers",
  empty: "No worker has reported yet.",
  columns: [
    { label: "Worker", text: ({ number }) => String(number) },
    { label: "Commands/s", number: true, text: ({ rate }) => countText(rate) },
    { label: "Relative load", minor: true, part: ({ part }) => part },
    { label: "Clients", number: true, text: ({ connections }) => wholeText(connections) },
    { label: "Max. delay", number: true, text: (row) => timeText(row.loopLagMsMax * 1000) },
  ],
};

const MEMORY = {
  id: "memory",
  title: "Memory by use",
  empty: "No data yet.",
  columns: [
    { label: "Use", text: ({ use }) => use },
    { label: "Size", number: true, text: ({ bytes }) => bytesText(bytes) },
    { label: "Share of maxmemory", part: ({ part }) => part },
  ],
};

const SHARDS = {
  id: "shards",
  title: "Shards",
  empty: "No shard has reported yet.",
  columns: [
    { label: "Shard", text: ({ number }) => String(number) },
    { label: "Keys", number: true, text: ({ entries }) => countText(entries) },
    { label: "Relative size", part: ({ part }) => part },
    { label: "Memory", number: true, text: ({ pageBytes }) => bytesText(pageBytes) },
    { label: "Lock waits/s", number: true, text: ({ waits }) => countText(waits) },
    { label: "Read retries/s", number: true, minor: true, text: (row) => countText(row.retries) },
  ],
};

const SLOW_LOG = {
  id: "slow",
  title: "Slow log, newest first",
  empty: "The slow log is empty.",
  columns: [
    { label: "Time", text: ({ atS }) => clockText(atS * 1000) },
    { label: "Duration", number: true, text: ({ durationUs }) => timeText(durationUs) },
    {
      label: "Command",
      mono: true,
      text: ({ argsBase64 }) => argsBase64.map(loggedArgumentText).join(" "),
    },
    { label: "Client", mono: true, whole: true, minor: true, text: ({ address }) => address },
  ],
};

export class ServerTables {
  #nodes;
  #workers;
  #memory;
  #shards;
  #slow;
  #parameters;
  #parametersDenied = element("p", { className: "panel hint", hidden: true }, PARAMETERS_DENIED);
  #before = null;

  /** Takes the parent element of each table. */
  constructor({ nodes, workers, shards, slow, parameters }) {
    this.#nodes = new DataTable(nodes, NODES);
    this.#workers = new DataTable(workers, WORKERS);
    this.#memory = new DataTable(workers, MEMORY);
    this.#shards = new DataTable(shards, SHARDS);
    this.#slow = new DataTable(slow, SLOW_LOG);
    this.#parameters = parameters;
    parameters.after(this.#parametersDenied);
  }

  show({ now, slow, parameters }) {
    if (slow !== undefined) {
      this.#slow.show(slow.entries, slow.isDenied ? SLOW_LOG_DENIED : undefined);
    }
    if (parameters !== undefined) this.#showParameters(parameters);
    this.#nodes.show(now.nodes ?? [], now.nodes === null ? STANDALONE : undefined);
    this.#memory.show(memoryUses(now.memory));
    this.#showRates(now);
  }

  #showRates(now) {
    const before = this.#before, seconds = before === null ? 1 : (now.atMs - before.atMs) / 1000;
    if (seconds >= 0 && seconds < RATE_S_MIN) return;
    // Totals start from zero after a restart.
    const rate = (total, earlier) =>
      before === null || seconds <= 0 || total < earlier ? 0 : (total - earlier) / seconds;
    const workers = now.workers.map((worker, number) => ({
      ...worker,
      number,
      rate: rate(worker.commands, before?.workers[number]?.commands ?? 0),
    }));
    const shards = now.shards.map((shard, number) => ({
      ...shard,
      number,
      waits: rate(shard.lockWaits, before?.shards[number]?.lockWaits ?? 0),
      retries: rate(shard.readRetries, before?.shards[number]?.readRetries ?? 0),
    }));
    this.#before = now;
    const most = Math.max(1e-9, ...workers.map((worker) => worker.rate));
    const fullest = Math.max(1, ...shards.map((shard) => shard.entries));
    this.#workers.show(workers.map((worker) => ({ ...worker, part: worker.rate / most })));
    this.#shards.show(shards.map((shard) => ({ ...shard, part: shard.entries / fullest })));
  }

  /** Takes null if the user may not read them. */
  #showParameters(parameters) {
    this.#parameters.hidden = parameters === null;
    this.#parametersDenied.hidden = parameters !== null;
    const sorted = [...parameters ?? []].sort(([a], [b]) => a < b ? -1 : 1);
    this.#parameters.replaceChildren(
      ...sorted.map(([name, value]) =>
        element("div", {}, element("dt", {}, name), element("dd", {}, value === "" ? "–" : value))
      ),
    );
  }
}

/**
 * Returns the rows of the memory table. Client buffers do not count towards maxmemory, but are
 * drawn on the same scale.
 */
function memoryUses(memory) {
  const { usedBytes, indexBytes, searchBytes, freeSlotBytes, freePageBytes, limitBytes } = memory;
  const uses = [
    ["keys and values", Math.max(0, usedBytes - indexBytes - searchBytes - freeSlotBytes)],
    ["key index", indexBytes],
    ...searchBytes > 0 ? [["search indexes", searchBytes]] : [],
    ["free space in pages", freeSlotBytes],
    ["free pages", freePageBytes],
    ["client buffers", memory.inputBytes + memory.outputBytes],
  ];
  return uses.map(([use, bytes]) => ({ use, bytes, part: Math.min(1, bytes / limitBytes) }));
}
