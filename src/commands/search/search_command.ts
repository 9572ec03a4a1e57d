// FT.SEARCH: reads the arguments, has the index searched in turns with other clients, and replies as RediSearch does.
import { formatGeneral } from "../../bytes/general_format.ts";
import { fieldCalled, type IndexField } from "../../search/definition.ts";
import type { EntryFields } from "../../search/entry_fields.ts";
import { distanceNames, parseQuery, type Query } from "../../search/query.ts";
import type { SearchIndex } from "../../search/search_index.ts";
import { type Hit, SearchRun } from "../../search/search_run.ts";
import type { ReplyWriter } from "../../protocol/reply_writer.ts";
import { type Command, defineCommand } from "../define_command.ts";
import type { CommandContext } from "../context/context.ts";
import {
  noSuchCount,
  nothingFollows,
  openIndex,
  readParameters,
  replyResults,
  searchInTurns,
} from "./index_search.ts";

/** As in Redis. */
const COUNT_UNSAID = 10;
const COUNT_MAX = 1_000_000;
/** Digits of a distance: Redis writes it as C's `%.12g`. */
const DISTANCE_DIGITS = 12;
const encoder = new TextEncoder();

/** Options that concern full text alone, with the number of values that each has. */
const IGNORED: ReadonlyMap<string, number> = new Map([
  ["VERBATIM", 0],
  ["NOSTOPWORDS", 0],
  ["INORDER", 0],
  ["LANGUAGE", 1],
  ["EXPANDER", 1],
  ["SCORER", 1],
  ["SLOP", 1],
  ["TIMEOUT", 1],
  ["DIALECT", 1],
]);

/** What is returned of an entry. */
interface Returned {
  readonly name: string;
  readonly as: Uint8Array;
}

class SearchArguments {
  hasContent = true;
  hasScores = false;
  /** Null: all fields. */
  returned: Returned[] | null = null;
  sortBy: string | null = null;
  isDescending = false;
  offset = 0;
  count = COUNT_UNSAID;
  readonly parameters = new Map<string, Uint8Array>();
}

/** Gives the arguments behind the query, or what is wrong with them. */
function readArguments(c: CommandContext): SearchArguments | string {
  const found = new SearchArguments(), { argCount } = c;
  for (let at = 3; at < argCount;) {
    const option = c.argText(at++).toUpperCase(), left = argCount - at;
    const ignored = IGNORED.get(option);
    if (ignored !== undefined) {
      if (left < ignored) return nothingFollows(option);
      at += ignored;
    } else if (option === "NOCONTENT") found.hasContent = false;
    else if (option === "WITHSCORES") found.hasScores = true;
    else if (option === "LIMIT") {
      if (left < 2) return "ERR LIMIT requires two arguments";
      found.offset = c.argInteger(at++);
      found.count = c.argInteger(at++);
      if (!(found.offset >= 0 && found.count >= 0)) {
        return "ERR LIMIT needs two numbers from 0 on";
      }
      if (found.count > COUNT_MAX) return `ERR LIMIT exceeds maximum of ${COUNT_MAX}`;
    } else if (option === "SORTBY") {
      if (left < 1) return nothingFollows(option);
      found.sortBy = c.argText(at++).replace(/^@/, "");
      if (at < argCount && c.argIs(at, "ASC")) at++;
      else if (at < argCount && c.argIs(at, "DESC")) {
        found.isDescending = true;
        at++;
      }
    } else if (option === "PARAMS") {
      const end = readParameters(c, at, found.parameters);
      if (typeof end === "string") return end;
      at = end;
    } else if (option === "RETURN") {
      const count = left < 1 ? NaN : c.argInteger(at++);
      if (!(count >= 0 && count <= argCount - at)) return noSuchCount(option);
      found.returned = readReturned(c, at, at + count);
      at += count;
    } else return `ERR Unknown argument \`${option}\` at position ${at - 1}`;
  }
  if (found.returned?.length === 0) found.hasContent = false;
  return found;
}

function readReturned(c: CommandContext, from: number, end: number): Returned[] {
  const returned: Returned[] = [];
  for (let at = from; at < end; at++) {
    const name = c.argText(at).replace(/^@/, "");
    const isRenamed = at + 2 < end && c.argIs(at + 1, "AS");
    if (isRenamed) at += 2;
    returned.push({ name, as: isRenamed ? c.argBytes(at).slice() : encoder.encode(name) });
  }
  return returned;
}

/** FT.SEARCH index query [RETURN count field ...] [SORTBY field [ASC | DESC]] [LIMIT offset count] [PARAMS count name value ...] */
function search(c: CommandContext): void {
  const opened = openIndex(c);
  if (opened === null) return;
  const { index, scan } = opened, { store, services: { searches } } = c;
  const found = readArguments(c);
  if (typeof found === "string") return c.reply.error(found);
  const query = parseQuery(c.argText(2), index.definition, index.layout, found.parameters);
  if (typeof query === "string") return c.reply.error(query);
  const { sortBy } = found, distanceName = query.vector?.distanceName ?? null;
  const sortField = sortBy === null || sortBy === distanceName
    ? null
    : fieldCalled(index.definition, sortBy) ?? undefined;
  if (sortField === undefined) {
    return c.reply.error(`Property \`${sortBy}\` not loaded nor in schema`);
  }
  const begin = () =>
    new SearchRun({
      ...found,
      store,
      fields: searches.fields,
      index,
      scan,
      query,
      sortField,
      nowMs: searches.nowMs,
      read: (fields) => found.hasContent ? readFields(fields, index, found.returned) : [],
    });
  searchInTurns(c, index, begin, (reply, run, isMap) => replyHits(reply, run, found, query, isMap));
}

/** Name and value of what is returned, one behind the other. */
function readFields(
  fields: EntryFields,
  index: SearchIndex,
  returned: readonly Returned[] | null,
): Uint8Array[] {
  if (returned === null) return fields.all();
  return returned.flatMap(({ name, as }) => {
    const field: Pick<IndexField, "name"> = fieldCalled(index.definition, name) ?? { name };
    const value = fields.read(field);
    return value === null ? [] : [as, value];
  });
}

function replyHits(
  reply: ReplyWriter,
  { total, hits }: SearchRun<Uint8Array[]>,
  { hasContent, hasScores, returned }: SearchArguments,
  query: Query,
  isMap: boolean,
): void {
  const shown = distanceNames(query).map((name) =>
    name === null ? null : distanceAs(name, returned)
  );
  const write = ({ distances, content }: Hit<Uint8Array[]>) => {
    const count = content.length / 2 + shown.filter((name) => name !== null).length;
    if (isMap) reply.map(count);
    else reply.array(count * 2);
    shown.forEach((name, vector) => {
      if (name === null) return;
      reply.bulk(name, 0, name.length);
      reply.bulkText(formatGeneral(distances[vector], DISTANCE_DIGITS));
    });
    for (const each of content) reply.bulk(each, 0, each.length);
  };
  if (isMap) {
    return replyResults(reply, hits, total, (hit) => {
      reply.map(2 + (hasScores ? 1 : 0) + (hasContent ? 1 : 0));
      reply.bulkText("id");
      reply.bulk(hit.key, 0, hit.key.length);
      if (hasScores) {
        reply.bulkText("score");
        reply.double(hit.score);
      }
      if (hasContent) {
        reply.bulkText("extra_attributes");
        write(hit);
      }
      reply.bulkText("values");
      reply.array(0);
    });
  }
  reply.array(1 + hits.length * (1 + (hasScores ? 1 : 0) + (hasContent ? 1 : 0)));
  reply.integer(total);
  for (const hit of hits) {
    reply.bulk(hit.key, 0, hit.key.length);
    if (hasScores) reply.bulkText(formatGeneral(hit.score, DISTANCE_DIGITS));
    if (hasContent) write(hit);
  }
}

/** What the distance is called in the reply; null: it is not among what is to be returned. */
function distanceAs(distanceName: string, returned: readonly Returned[] | null): Uint8Array | null {
  if (returned === null) return encoder.encode(distanceName);
  return returned.find(({ name }) => name === distanceName)?.as ?? null;
}

export const SEARCH_COMMANDS: readonly Command[] = [
  defineCommand({
    name: "ft.search",
    syntax: "index query [options...]",
    arity: -3,
    flags: ["readonly", "noscript", "slow", "single_group"],
    group: "search",
    since: "1.0.0",
    complexity: "O(N) where N is the number of hashes that the index has.",
    summary: "Find hashes by the distance of their vectors, by tags and by numbers",
    run: search,
  }),
];
