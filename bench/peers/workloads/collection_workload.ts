// Workloads for sets, sorted sets, lists and streams: commands on large ones, and memory use.
import { type DataSet, measureMemory } from "./filled_memory.ts";
import { numberedKey, sendRequests } from "../load/request_loader.ts";
import { type CustomCommand, runCommandWorkload } from "./command_workload.ts";
import type { Sizes, WorkloadGroup } from "./workload.ts";

const PUSH = ["LPUSH", "jobs", "job:v0000000"];
const ENTRY = ["*", "job", "job:v0000000"];
/** The number of streams for the XADD workload that picks one at random. */
const STREAMS = 1_000;
/** The number of collections that are filled before the first run. */
const PREFILLED_COLLECTIONS = 4;
const SMALL_ELEMENTS = 20;
/** The number of small collections is the large collection's element count divided by this. */
const SMALL_COUNT_DIVISOR = 10;
const ELEMENTS_PER_REQUEST = 100;

function commandsOf(members: number): CustomCommand[] {
  const middle = members >> 1;
  const words: Record<string, readonly string[]> = {
    sadd: ["SADD", "tags", "member:__rand_int__"],
    sismember: ["SISMEMBER", "tags", "member:__rand_int__"],
    zadd: ["ZADD", "board", "__rand_int__", "member:__rand_int__"],
    zrank: ["ZRANK", "board", "member:__rand_int__"],
    "zrange 10": ["ZRANGE", "board", `${middle}`, `${middle + 9}`],
    lpush: PUSH,
    rpop: ["RPOP", "jobs"],
    "lrange 100": ["LRANGE", "history", `${middle}`, `${middle + 99}`],
    xadd: ["XADD", "events", ...ENTRY],
    "xrange 10": ["XRANGE", "past", `${middle}-0`, "+", "COUNT", "10"],
  };
  const streams = Array.from({ length: STREAMS }, (_, index) => numberedKey("events", index));
  return [
    ...Object.entries(words).map(([name, words]) => ({
      name,
      words,
      keyCount: members,
      ...(name === "rpop" ? { before: PUSH } : {}),
      ...(name === "xadd" ? { clearing: [["DEL", "events"]] } : {}),
    })),
    {
      name: `xadd to ${STREAMS}`,
      words: ["XADD", "events:__rand_int__", ...ENTRY],
      keyCount: STREAMS,
      clearing: streams.map((key) => ["DEL", key]),
    },
  ];
}

/** The command that adds elements, by type. `from` is the index of the first element. */
const ADD_COMMANDS: Readonly<
  Record<string, (key: string, names: string[], from: number) => string[]>
> = {
  set: (key, names) => ["SADD", key, ...names],
  "sorted set": (key, names, from) => {
    return ["ZADD", key, ...names.flatMap((name, index) => [`${from + index}`, name])];
  },
  list: (key, names) => ["RPUSH", key, ...names],
};

/** Returns names `<letters><7 digits>`. Redis would store plain integers more compactly. */
function names(letters: string, from: number, to: number): string[] {
  return Array.from({ length: to - from }, (_, index) => {
    return `${letters}${String(from + index).padStart(7, "0")}`;
  });
}

function dataSetsOf({ manyKeys }: Sizes): DataSet[] {
  return Object.entries(ADD_COMMANDS).flatMap(([type, adding]) => {
    const few = Math.ceil(manyKeys / SMALL_COUNT_DIVISOR);
    return [
      {
        name: `${type}, each of many elements`,
        count: manyKeys,
        fill: ({ port }) =>
          sendRequests(port, Math.ceil(manyKeys / ELEMENTS_PER_REQUEST), (request) => {
            const from = request * ELEMENTS_PER_REQUEST;
            const to = Math.min(manyKeys, from + ELEMENTS_PER_REQUEST);
            return adding("one", names("member:", from, to), from);
          }),
      },
      {
        name: `${type} of ${SMALL_ELEMENTS}`,
        count: few,
        fill: ({ port }) =>
          sendRequests(port, few, (index) => {
            const elements = names("m", index, index + SMALL_ELEMENTS);
            return adding(numberedKey("small", index), elements, index);
          }),
      },
    ];
  });
}

export const COLLECTION_GROUP: WorkloadGroup = {
  name: "collections",
  summary: "commands on a set, a sorted set, lists and streams of 100,000 elements, 16 requests " +
    "per batch, one worker",
  run: (bench) => {
    const members = bench.sizes.keys;
    return runCommandWorkload(bench, {
      group: "collections",
      pipeline: 16,
      commands: commandsOf(members),
      fill: ({ port }) =>
        sendRequests(port, members * PREFILLED_COLLECTIONS, (request) => {
          const index = Math.floor(request / PREFILLED_COLLECTIONS),
            name = numberedKey("member", index);
          return [
            ["SADD", "tags", name],
            ["ZADD", "board", `${index}`, name],
            ["RPUSH", "history", name],
            ["XADD", "past", `${index + 1}-0`, "job", name],
          ][request % PREFILLED_COLLECTIONS];
        }),
      check: () => Promise.resolve(),
    });
  },
};

export const COLLECTION_MEMORY_GROUP: WorkloadGroup = {
  name: "collections_memory",
  summary:
    "resident memory of a million elements of 14 bytes in one set, sorted set or list, and " +
    "of 100,000 of each type with 20 elements of 8 bytes",
  run: (bench) => measureMemory(bench, "collections_memory", dataSetsOf(bench.sizes)),
};
