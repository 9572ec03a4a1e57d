// Writes a command's entry in the reply of COMMAND and COMMAND INFO.
import type { ReplyWriter } from "../../protocol/reply_writer.ts";
import {
  type Category,
  type Command,
  COUNTED,
  type KeySpec,
  listedSubcommands,
  RANGE,
  STREAMS,
} from "../define_command.ts";
import { writeValue } from "../context/reply_value.ts";

/** The order in which a command's categories are listed. */
const CATEGORY_ORDER: readonly Category[] = [
  "keyspace",
  "admin",
  "read",
  "write",
  "set",
  "sortedset",
  "list",
  "string",
  "bitmap",
  "hyperloglog",
  "geo",
  "hash",
  "stream",
  "fast",
  "slow",
  "blocking",
  "dangerous",
  "transaction",
  "scripting",
  "connection",
  "pubsub",
  "json",
  "search",
];

/**
 * Writes Redis's ten fields: name, arity, flags, first key, last key, step, categories, tips, key
 * specifications and subcommands.
 */
export function writeInfo(reply: ReplyWriter, command: Command): void {
  const specs = listedKeySpecs(command), subcommands = listedSubcommands(command);
  const { categories } = command, tips = command.definition.tips?.split(" ") ?? [];
  reply.array(10);
  reply.bulkText(command.name);
  reply.integer(command.arity);
  writeStatuses(reply, command.listedFlags);
  for (const number of legacyKeyRange(specs)) reply.integer(number);
  writeStatuses(
    reply,
    CATEGORY_ORDER.filter((each) => categories.includes(each)).map((each) => `@${each}`),
  );
  writeValue(reply, new Set(tips));
  reply.set(specs.length);
  for (const spec of specs) writeKeySpec(reply, spec);
  reply.set(subcommands.length);
  for (const subcommand of subcommands) writeInfo(reply, subcommand);
}

/**
 * Returns the key specifications that COMMAND lists. Redis has no notation for key prefixes, so
 * they are omitted.
 */
export function listedKeySpecs({ keySpecs }: Command): KeySpec[] {
  return keySpecs.filter(({ target }) => target !== "prefix");
}

export function writeStatuses(reply: ReplyWriter, names: readonly string[]): void {
  reply.set(names.length);
  for (const name of names) reply.status(name);
}

/** First key, last key and step, for clients that do not read key specifications. */
function legacyKeyRange(specs: readonly KeySpec[]): [number, number, number] {
  const ranges = specs.filter(({ search }) => search === RANGE);
  return ranges.length === 0 ? [0, 0, 0] : [ranges[0].first, ranges.at(-1)!.last, ranges[0].step];
}

function writeKeySpec(reply: ReplyWriter, spec: KeySpec): void {
  const { search, keyword, first, last, step } = spec;
  const unknown = spec.isPositionListed ? null : { type: "unknown", spec: {} };
  const lastkey = search === RANGE && last >= 0 ? last - first : last;
  const begin = keyword === ""
    ? { type: "index", spec: { index: first } }
    : { type: "keyword", spec: { keyword, startfrom: first } };
  const find = search === COUNTED
    ? { type: "keynum", spec: { keynumidx: 0, firstkey: 1, keystep: step } }
    : { type: "range", spec: { lastkey, keystep: step, limit: search === STREAMS ? 2 : 0 } };
  const flags = () => writeStatuses(reply, spec.flags.split(" "));
  writeValue(reply, { flags, begin_search: unknown ?? begin, find_keys: unknown ?? find });
}
