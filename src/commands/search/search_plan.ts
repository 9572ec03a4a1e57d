// The arguments, query plan and reply of FT.SEARCH.
import { Buffer } from "node:buffer";
import { latin1 } from "../../bytes/latin1.ts";
import { resolveAttribute } from "../../search/aggregate/columns.ts";
import { numberText } from "../../search/aggregate/value.ts";
import { fieldByAlias, type IndexDefinition, sortsFolded } from "../../search/definition.ts";
import type { Work } from "../../runtime/pacing.ts";
import type { Hit, Hits, Order, SearchRequest } from "../../search/query/hit.ts";
import type { Filter, Query } from "../../search/query/query.ts";
import { parseQuery } from "../../search/query/query_parser.ts";
import {
  fieldNumber,
  geoFilter,
  NO_MATCH,
  numberFilter,
} from "../../search/query/value_filters.ts";
import { numberOf } from "../../search/text/tokenizer.ts";
import { reportedDistance } from "../../search/vectors/vector_math.ts";
import type { Finish } from "../context/context.ts";
import { ArgumentReader, fail, textOf } from "./argument_reader.ts";
import { QueryArguments, readLimit } from "./query_arguments.ts";
import { forEach, type Page, type QueryPlan } from "./query_plan.ts";
import type { ReplyFormat, ResultList } from "./result_list.ts";
import { Decimal, mapOf, type Tree } from "./search_replies.ts";
import { toBase64 } from "./shard_protocol.ts";

const encoder = new TextEncoder();

type HitFormat = (hit: Hit, format: ReplyFormat) => Map<Tree, Tree>;

interface ReturnField {
  readonly name: string;
  readonly as: Uint8Array;
  /** Whether an earlier entry has the same name in the reply. The first one wins. */
  readonly isRepeated?: boolean;
}

class SearchArguments extends QueryArguments {
  hasContent = true;
  hasScores = false;
  hasPayloads = false;
  hasSortKeys = false;
  /** The fields that RETURN names, or null to return the whole document. */
  returned: ReturnField[] | null = null;
  sortBy: string | null = null;
  isDescending = false;
  limit = { offset: 0, count: 10 };

  constructor(reader: ArgumentReader, definition: IndexDefinition) {
    super();
    const conditions: string[][] = [];
    while (!reader.isDone) {
      const option = reader.option();
      if (option === "NOCONTENT") this.hasContent = false;
      else if (option === "WITHSCORES") this.hasScores = true;
      else if (option === "WITHPAYLOADS") this.hasPayloads = true;
      else if (option === "WITHSORTKEYS") this.hasSortKeys = true;
      else if (option === "LIMIT") this.limit = readLimit(reader);
      else if (option === "RETURN") this.returned = readReturnFields(reader.list());
      else if (option === "INKEYS") this.filters.push({ kind: "keys", keys: reader.list() });
      else if (option === "INFIELDS") this.textFields = reader.list().map(textOf);
      else if (option === "SORTBY") {
        this.sortBy = reader.text().replace(/^@/, "");
        this.isDescending = !reader.accept("ASC") && reader.accept("DESC");
      } else if (option === "FILTER" || option === "GEOFILTER") {
        conditions.push(Array.from({ length: option === "FILTER" ? 3 : 5 }, () => reader.text()));
      } else if (option === "HIGHLIGHT" || option === "SUMMARIZE") {
        fail(
          `ERR HIGHLIGHT/SUMMARIZE is not supported with ${
            definition.isJson ? "JSON" : "hash"
          } indexes`,
        );
      } else if (option === "EXPLAINSCORE") fail("ERR EXPLAINSCORE is not supported");
      else if (!this.read(option, reader)) reader.failUnknown();
    }
    for (const words of conditions) this.filters.push(conditionOf(words, definition, this.dialect));
    if (this.returned?.length === 0) this.hasContent = false;
  }
}

/**
 * Converts the arguments of FILTER (a field and two bounds) or GEOFILTER to a filter. In dialect 1,
 * an unknown field matches nothing and an empty number is 0.
 */
function conditionOf(
  [name, ...operands]: string[],
  definition: IndexDefinition,
  dialect: number,
): Filter {
  if (dialect === 1 && fieldByAlias(definition, name) === undefined) return NO_MATCH;
  const words = operands.map((word, i) => {
    if (word !== "" || i >= 2) return word;
    return dialect === 1 ? "0" : fail("ERR Numeric/Geo filter value/s cannot be empty");
  });
  if (words.length > 2) return geoFilter(definition, fieldNumber(definition, name, "GEO"), words);
  const [from, to] = words.map((word) => {
    const isExclusive = word[0] === "(", value = numberOf(word.slice(isExclusive ? 1 : 0));
    if (!Number.isNaN(value)) return { value, isExclusive };
    return fail(`ERR Bad arguments for FILTER: expected a number, got '${word.slice(0, 100)}'`);
  });
  return numberFilter(definition, fieldNumber(definition, name, "NUMERIC"), from, to);
}

function readReturnFields(list: readonly Uint8Array[]): ReturnField[] {
  const returned: ReturnField[] = [], names = new Set<string>();
  for (let at = 0; at < list.length; at++) {
    const name = list[at].subarray(textOf(list[at])[0] === "@" ? 1 : 0);
    const isRenamed = at + 2 < list.length && /^AS$/i.test(textOf(list[at + 1]));
    const as = isRenamed ? list[at += 2] : name;
    returned.push({ name: textOf(name), as, isRepeated: names.has(latin1(as)) });
    names.add(latin1(as));
  }
  return returned;
}

/** Without SORTBY, results are ordered by vector distance if there is one, or else by score. */
function orderOf(
  { sortBy, isDescending }: SearchArguments,
  { vectors }: Query,
  definition: IndexDefinition,
): Order {
  if (sortBy === null) {
    return { by: vectors.length > 0 ? { vector: 0 } : "score", isDescending: vectors.length === 0 };
  }
  const vector = vectors.findIndex(({ distanceName }) => distanceName === sortBy);
  if (vector >= 0) return { by: { vector }, isDescending };
  const field = fieldByAlias(definition, sortBy) ??
    fail(`Property \`${sortBy}\` not loaded nor in schema`);
  return { by: { field: definition.fields.indexOf(field) }, isDescending };
}

export function planSearch(args: readonly Uint8Array[], definition: IndexDefinition): QueryPlan {
  const options = new SearchArguments(new ArgumentReader(args, 3), definition);
  const query = parseQuery(textOf(args[2]), definition, options);
  const { hasContent, returned, limit: { offset, count } } = options;
  const distanceNames = query.vectors.map(({ distanceName }) =>
    returned === null
      ? distanceName
      : returned.find(({ name, isRepeated }) => name === distanceName && !isRepeated)?.as ?? null
  );
  // As in RediSearch, the reply has the sort field first, followed by the whole document.
  const sortField = returned === null ? fieldByAlias(definition, options.sortBy ?? "") : undefined;
  const sorted: ReturnField[] = sortField === undefined
    ? []
    : [{ name: sortField.alias, as: encoder.encode(sortField.alias) }];
  const showsSortKey = sortField !== undefined && sortField.alias !== sortField.name &&
    sortsFolded(definition, sortField);
  const stored = (hasContent ? returned ?? sorted : []).filter(({ name, isRepeated }) =>
    !isRepeated && query.vectors.every(({ distanceName }) => distanceName !== name)
  );
  const request: SearchRequest = {
    query,
    order: orderOf(options, query, definition),
    count: count === 0 ? 0 : offset + count,
    offset,
    scorer: options.scorer,
    attributes: stored.map(({ name }) => resolveAttribute(definition, name)),
    readsAll: hasContent && returned === null,
    returnsArrays: options.dialect >= 3,
  };
  const contentOf = ({ distances, values, all, sortKey }: Hit, isGlide: boolean) => {
    const content = new Map<Tree, Tree>();
    distanceNames.forEach((name, i) => {
      if (name === null || Number.isNaN(distances[i])) return;
      const { field, distanceName } = query.vectors[i];
      const distance = numberText(reportedDistance(distances[i], field));
      content.set(name, distance);
      // Valkey ignores AS for a distance, and Haystack reads it under its original name.
      const isRenamed = typeof name !== "string" && textOf(name) !== distanceName;
      if (isGlide && isRenamed) content.set(distanceName, distance);
    });
    stored.forEach(({ as }, i) => values[i] && content.set(as, values[i]));
    const sortName = returned === null && values[0] != null ? stored[0].as : null;
    if (sortName !== null && showsSortKey) content.set(sortName, sortKey);
    for (let i = 0; i < all.length; i += 2) {
      if (sortName === null || Buffer.compare(all[i], sortName) !== 0) {
        content.set(all[i], all[i + 1]);
      }
    }
    return content;
  };
  const partsOf = (hit: Hit, { isResp3, isGlide }: ReplyFormat) => {
    const key = options.sortBy === null ? null : hit.sortKey;
    const sortKey = typeof key === "number"
      ? `#${numberText(key)}`
      : key === null
      ? null
      : `$${key}`;
    return mapOf({
      id: hit.key,
      score: !options.hasScores
        ? undefined
        : isResp3
        ? new Decimal(hit.score)
        : numberText(hit.score),
      payload: options.hasPayloads ? null : undefined,
      sortkey: options.hasSortKeys ? sortKey : undefined,
      extra_attributes: hasContent ? contentOf(hit, isGlide) : undefined,
      values: isResp3 ? [] : undefined,
    });
  };
  return {
    requests: [request],
    timeoutMs: options.timeoutMs,
    finish: ({ hits: [found], context }) =>
      replyHits(found, options.limit, partsOf, context.results),
    listing: {
      request: { ...request, attributes: [], readsAll: false },
      isCursor: false,
      choose: (found) => choosePage(found, options.limit, partsOf, args),
    },
  };
}

function* choosePage(
  found: Hits,
  { offset, count }: SearchArguments["limit"],
  partsOf: HitFormat,
  args: readonly Uint8Array[],
): Work<Page> {
  const keys: string[] = [], scores: number[] = [];
  let rank = 0;
  yield* forEach(found.flow, ({ key, score }) => {
    if (rank++ < offset || keys.length === count) return;
    keys.push(toBase64(key));
    scores.push(score);
  });
  const { total } = found;
  return {
    args,
    keys,
    isDivisible: false,
    finish(hits, { results }) {
      const flow = hits.map((hit, i) => hit && { ...hit, score: scores[i] });
      return replyHits({ flow, total }, { offset: 0, count }, partsOf, results);
    },
  };
}

function* replyHits(
  found: { readonly flow: Iterable<Hit | null>; readonly total: number },
  { offset, count }: SearchArguments["limit"],
  partsOf: HitFormat,
  results: ResultList,
): Work<Finish> {
  let rank = 0;
  yield* forEach(found.flow, (hit) => {
    if (rank++ < offset || rank > offset + count) return;
    const parts = partsOf(hit, results.format);
    if (results.isResp3) results.add(parts);
    else for (const part of parts.values()) results.add(part);
  });
  return results.finish(found.total);
}
