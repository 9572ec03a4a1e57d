// The rules for comparing the results of a generated call, and the known differences from Redis
// 8.8.
import type { Observation } from "./observed_server.ts";
import { hasSameTimes, isSameTime } from "./timed_replies.ts";

type Call = readonly string[];

/** Replies without a defined order, and replies that are drawn at random. */
const UNORDERED = /^(?:keys|[hs]?scan|smembers|sinter|sunion|sdiff|hgetall|hkeys|hvals)$/;
const RANDOM = /^(?:randomkey|spop|srandmember|hrandfield|zrandmember)$/;
/** Replies that have times in milliseconds among other integers, and the names of those times. */
const STREAM_STATES = /^x(?:pending|info|readgroup)$/;
const TIME_FIELDS = /^(?:idle|inactive|seen-time|active-time)$/;

/** Replaces the stream IDs that `*` generates from the clock. */
function withoutClockIds(text: string): string {
  return text.replace(
    /"(\d{13})-\d+"/g,
    (id, ms) => Math.abs(Number(ms) - Date.now()) < 600_000 ? '"now"' : id,
  );
}

function sorted(tree: unknown): unknown {
  if (!Array.isArray(tree) && typeof tree === "object" && tree !== null && "map" in tree) {
    return { map: sorted((tree as { map: unknown[] }).map) };
  }
  return Array.isArray(tree) ? tree.map(sorted).sort() : tree;
}

function shapeOf(tree: unknown): unknown {
  if (Array.isArray(tree)) return tree.map(shapeOf);
  if (typeof tree !== "object" || tree === null || "ErrorReply" in tree) {
    return typeof tree === "string" ? "" : tree;
  }
  return Object.entries(tree).map(([type, value]) => [type, shapeOf(value)]);
}

/** Whether two replies about a stream are equal, except that times may differ by `elapsedMs`. */
function isClose(expected: unknown, actual: unknown, elapsedMs: number, isTime = false): boolean {
  if (isTime && typeof expected === "number" && typeof actual === "number") {
    return isSameTime(expected, actual, 1, elapsedMs);
  }
  if (
    typeof expected !== "object" || typeof actual !== "object" || expected === null ||
    actual === null
  ) return expected === actual;
  const wanted = Object.entries(expected), found = Object.entries(actual);
  // The row of a pending entry starts with its ID, and ends with a time and the delivery count.
  const isRow = (wanted.length === 3 || wanted.length === 4) &&
    typeof wanted.at(-1)![1] !== "string" &&
    /^(?:\d+-\d+|now)$/.test(wanted[0][1]);
  return wanted.length === found.length && wanted.every(([key, value], i) => {
    const label = typeof wanted[i - 1]?.[1] === "string" ? wanted[i - 1][1] : "";
    const isTime = isRow && i === wanted.length - 2 || TIME_FIELDS.test(label);
    return key === found[i][0] &&
      (label.startsWith("radix-tree") ||
        isClose(value, found[i][1], elapsedMs, isTime));
  });
}

function hasSameReply(
  call: Call,
  expected: Observation,
  actual: Observation,
  elapsedMs: number,
): boolean {
  const name = call[0].toLowerCase();
  const normalize = RANDOM.test(name)
    ? shapeOf
    : UNORDERED.test(name)
    ? sorted
    : (tree: unknown) => tree;
  const [wanted, found] = [expected, actual].map(({ reply }) =>
    withoutClockIds(JSON.stringify(normalize(reply)))
  );
  return wanted === found ||
    hasSameTimes(name, expected.reply, actual.reply, elapsedMs) ||
    STREAM_STATES.test(name) && isClose(JSON.parse(wanted), JSON.parse(found), elapsedMs);
}

/** `elapsedMs` spans from before the keys were created until both servers have replied. */
export function isEquivalent(
  call: Call,
  expected: Observation,
  actual: Observation,
  elapsedMs: number,
): boolean {
  return hasSameReply(call, expected, actual, elapsedMs) &&
    `${expected.events}` === `${actual.events}` &&
    `${expected.invalidated}` === `${actual.invalidated}`;
}

export interface KnownDifference {
  /** For the manual. */
  readonly calls: string;
  readonly reason: string;
  /** `earlier` names the commands that the sequence has called before. */
  readonly explains: (
    call: Call,
    expected: Observation,
    actual: Observation,
    earlier: readonly string[],
    elapsedMs: number,
  ) => boolean;
}

function isError({ reply }: Observation): boolean {
  return JSON.stringify(reply).includes('"ErrorReply"') || JSON.stringify(reply).includes('"err"');
}

function differsOnlyIn(
  field: keyof Observation,
  call: Call,
  expected: Observation,
  actual: Observation,
  elapsedMs = 0,
): boolean {
  return isEquivalent(call, expected, { ...actual, [field]: expected[field] }, elapsedMs);
}

export const KNOWN_DIFFERENCES: readonly KnownDifference[] = [
  {
    calls: "SCAN, HSCAN, SSCAN, ZSCAN",
    reason: "Cursors, and the keys of each step, depend on the hash table.",
    explains: ([name], expected, actual) =>
      name.endsWith("scan") && !isError(expected) && !isError(actual),
  },
  {
    calls: "PFCOUNT",
    reason: "Redis caches the result in the value, which invalidates the key. mayfly only reads.",
    explains: (call, expected, actual) =>
      /^pfcount$/i.test(call[0]) && differsOnlyIn("invalidated", call, expected, actual),
  },
  {
    calls: "String commands on a HyperLogLog, after PFCOUNT",
    reason:
      "The value's cache field differs for the same reason. A value that APPEND has corrupted is detected where Redis answers from its cache.",
    explains: (call, expected, actual, earlier) =>
      earlier.includes("pfcount") && differsOnlyIn("reply", call, expected, actual) &&
      (/HYLL|INVALIDOBJ/.test(JSON.stringify(actual.reply)) ||
        /^(?:digest|getrange|substr|getbit|bit|lcs)/.test(call[0]) && /\bhll/.test(call.join(" "))),
  },
  {
    calls: "BITCOUNT with a start and no end",
    reason: "It counts to the end of the value, as in Valkey. Redis rejects the call.",
    explains: (call, expected) => call[0] === "bitcount" && call.length === 3 && isError(expected),
  },
  {
    calls: "XREADGROUP CLAIM",
    reason:
      "Entries with the same delivery time, such as those released by XNACK, are claimed in ID order.",
    explains: (call, expected, actual, earlier) =>
      call[0] === "xreadgroup" && call.includes("CLAIM") && !isError(expected) &&
      !isError(actual) &&
      earlier.some((name) => /^x(?:nack|claim|autoclaim|readgroup)$/.test(name)) &&
      differsOnlyIn("reply", call, expected, actual),
  },
  {
    calls: "Commands that create or change a consumer group or a consumer",
    reason:
      "They invalidate the stream for client-side caches and WATCH, because XINFO changes. Redis does not.",
    explains: (call, expected, actual, _earlier, elapsedMs) =>
      actual.events.some((event) => /xgroup-|xsetid/.test(event)) &&
      differsOnlyIn("invalidated", call, expected, actual, elapsedMs),
  },
  {
    calls: "A write with an expiry time in the past",
    reason: "The key is deleted immediately. Redis may store it and report it as expired later.",
    explains: (call, expected, actual, _earlier, elapsedMs) =>
      [...expected.events, ...actual.events].some((event) => event.includes(":expired ")) &&
      hasSameReply(call, expected, actual, elapsedMs),
  },
  {
    calls: "MSETEX",
    reason:
      "All `set` events precede the `expire` events, as for SET. Redis sends each key's `expire` first.",
    explains: (call, expected, actual) =>
      call[0] === "msetex" && differsOnlyIn("events", call, expected, actual) &&
      expected.events.every((event) => actual.events.includes(event)),
  },
];
