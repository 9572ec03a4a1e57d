// Finds the recorded request that is nearest to a missed one, and names their first difference.
import { Buffer } from "node:buffer";
import { crc32 } from "node:zlib";
import { elementsOf, membersOf, typeOf, wholeSpan } from "../messages/json_spans.ts";
import type { RecordedRequest } from "./recording_file.ts";
import { DEPTH_MAX, ITEMS_MAX, looksLikeJson } from "./request_text.ts";

/**
 * Checksums that stand for a request in memory: of its method and path, then of its fields and
 * messages, and of their first and last words. A long system prompt thus outweighs no question.
 */
export type Sketch = Int32Array;

const CHECKSUMS_MAX = 512;
/** How much of each end of a list, and of a text, is part of a sketch. */
const END_ITEMS = 4, END_BYTES = 160;
const NAME_LENGTH_MAX = 64;
/** What `IgnoredText` leaves of a match in a JSON string. */
const ESCAPED_PLACEHOLDER = "\\u0000";

export function sketchOf({ method, url, headers, text }: RecordedRequest): Sketch {
  const checksums = new Set([crc32(`${method} ${url.split("?")[0]}`)]);
  const add = (value: Buffer, path: string, depth: number): void => {
    if (checksums.size >= CHECKSUMS_MAX) return;
    const children = depth > 0 ? [...childrenOf(value)] : [], seed = crc32(path);
    if (path !== "$") children.splice(END_ITEMS, children.length - 2 * END_ITEMS);
    for (const [step, child] of children) add(child, path + step, depth - 1);
    if (children.length > 0) return;
    checksums.add(crc32(value, seed));
    const ends = `${value.subarray(0, END_BYTES)} ${
      value.subarray(END_BYTES).subarray(-END_BYTES)
    }`;
    for (const word of ends.match(/[a-z]+|\d+|[^ -~]{1,2}/gi) ?? []) {
      checksums.add(crc32(word, seed));
    }
  };
  for (const part of [...url.split(/[/?&]/, 32), ...headers]) checksums.add(crc32(`${part}`));
  add(Buffer.from(text), "$", 2);
  return Int32Array.from(checksums);
}

/** Prefers the same method and path, and then the largest share of common checksums. */
export function nearest<Item extends { readonly sketch: Sketch | null }>(
  request: RecordedRequest,
  items: Iterable<Item>,
): Item | null {
  const wanted = sketchOf(request), checksums = new Set(wanted);
  let best: Item | null = null, bestScore = -1;
  for (const item of items) {
    const { sketch } = item;
    if (sketch === null) continue;
    let common = 0;
    for (const checksum of sketch) if (checksums.has(checksum)) common++;
    const score = Number(sketch[0] === wanted[0]) + common / (sketch.length + wanted.length);
    if (score <= bestScore) continue;
    best = item;
    bestScore = score;
  }
  return best;
}

/** Returns a phrase such as `at $.messages[0].role`. It quotes no value, which may be a secret. */
export function firstDifference(sent: RecordedRequest, recorded: RecordedRequest): string {
  const [path] = sent.url.split("?");
  if (sent.method !== recorded.method) return "in its method";
  if (path !== recorded.url.split("?")[0]) return "in its path";
  if (sent.text !== recorded.text) {
    if (!looksLikeJson(sent.text) || !looksLikeJson(recorded.text)) return "in its body";
    return `at $${valueDifference(Buffer.from(sent.text), Buffer.from(recorded.text), 0)}`;
  }
  if (sent.url === recorded.url) {
    return `in the header ${differingName(sent.headers, recorded.headers)}`;
  }
  const [a, b] = [sent, recorded].map(({ url }) => new URLSearchParams(url.slice(path.length)));
  const name = differingName(a, b);
  return name === undefined ? "in its query" : `in the query parameter ${name}`;
}

type Pairs = Iterable<[name: string, value: string]>;

function differingName(sent: Pairs, recorded: Pairs): string | undefined {
  const a = new Map(sent), b = new Map(recorded);
  return [...a.keys(), ...b.keys()].find((name) => a.get(name) !== b.get(name))
    ?.slice(0, NAME_LENGTH_MAX);
}

/** Returns the rest of the path to the first difference of two unequal values. */
function valueDifference(sent: Buffer, recorded: Buffer, depth: number): string {
  if (sent[0] !== recorded[0] || depth > DEPTH_MAX) return "";
  if (typeOf(sent, wholeSpan(sent)) === "string") {
    const offset = sent.findIndex((byte, i) => byte !== recorded[i]);
    const start = sent.toString("utf8", 0, offset);
    const note = start.includes(ESCAPED_PLACEHOLDER) ? ", counting each ignored text as one" : "";
    return ` (from character ${start.replace(/\\(?:u....|.)/g, " ").length}${note})`;
  }
  const a = childrenOf(sent), b = childrenOf(recorded);
  for (const [step, value] of a) {
    const other = b.get(step);
    if (other === undefined) return `${step} (only in the request)`;
    if (!value.equals(other)) return step + valueDifference(value, other, depth + 1);
  }
  for (const step of b.keys()) if (!a.has(step)) return `${step} (only in the recording)`;
  return [...a.keys()].join() === [...b.keys()].join() ? "" : " (in the order of its fields)";
}

/** Returns the members or elements of a JSON value, by their step in a path. */
function childrenOf(value: Buffer): Map<string, Buffer> {
  const span = wholeSpan(value), children = new Map<string, Buffer>();
  elementsOf(value, span, ITEMS_MAX)?.forEach(({ start, end }, i) => {
    children.set(`[${i}]`, value.subarray(start, end));
  });
  for (const { name, start, end } of membersOf(value, span, ITEMS_MAX) ?? []) {
    const short = name.slice(0, NAME_LENGTH_MAX);
    const step = /^\w+$/.test(short) ? `.${short}` : `[${JSON.stringify(short)}]`;
    children.set(step, value.subarray(start, end));
  }
  return children;
}
