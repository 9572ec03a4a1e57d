// FT.SEARCH.
import { resolveAttribute } from "../../search/aggregate/columns.ts";
import { numberText } from "../../search/aggregate/value.ts";
import { fieldByAlias, type IndexDefinition } from "../../search/definition.ts";
import type { Work } from "../../runtime/pacing.ts";
import type { Hit, Hits, Order, SearchRequest } from "../../search/query/hit.ts";
import type { Query } from "../../search/query/query.ts";
import { parseQuery } from "../../search/query/query_parser.ts";
import { fieldNumber, geoFilter, numberFilter } from "../../search/query/value_filters.ts";
import { numberOf } from "../../search/text/tokenizer.ts";
import { reportedDistance } from "../../search/vectors/vector_math.ts";
import type { Finish } from "../context/context.ts";
import { ArgumentReader, fail, textOf } from "./argument_reader.ts";
import { QueryArguments, readLimit } from "./query_arguments.ts";
import { collect, type QueryPlan } from "./query_plan.ts";
import { Decimal, mapOf, resultMap, type Tree, writeTree } from "./search_replies.ts";

interface Returned {
  readonly name: string;
  readonly as: Uint8Array;
}

class SearchArguments extends QueryArguments {
  hasContent = true;
  hasScores = false;
  hasPayloads = false;
  hasSortKeys = false;
  /** Null for the whole document. */
  returned: Returned[] | null = null;
  sortBy: string | null = null;
  isDescending = false;
  limit = { offset: 0, count: 10 };

  constructor(reader: ArgumentReader, definition: IndexDefinition) {
    super();
    while (!reader.isDone) {
      const option = reader.option();
      if (option === "NOCONTENT") this.hasContent = false;
      else if (option === "WITHSCORES") this.hasScores = true;
      else if (option === "WITHPAYLOADS") this.hasPayloads = true;
      else if (option === "WITHSORTKEYS") this.hasSortKeys = true;
      else if (option === "LIMIT") this.limit = readLimit(reader);
      else if (option === "RETURN") this.returned = readReturned(reader.list());
      else if (option === "INKEYS") this.filters.push({ kind: "keys", keys: reader.list() });
      else if (option === "INFIELDS") this.textFields = reader.list().map(textOf);
      else if (option === "SORTBY") {
        this.sortBy = reader.text().replace(/^@/, "");
        this.isDescending = !reader.accept("ASC") && reader.accept("DESC");
      } else if (option === "FILTER") {
        const field = fieldNumber(definition, reader.text(), "NUMERIC");
        this.filters.push(numberFilter(definition, field, readBound(reader), readBound(reader)));
      } else if (option === "GEOFILTER") {
        const field = fieldNumber(definition, reader.text(), "GEO");
        this.filters.push(
          geoFilter(definition, field, Array.from({ length: 4 }, () => reader.text())),
        );
      } else if (!this.read(option, reader)) reader.failUnknown();
    }
    if (this.returned?.length === 0) this.hasContent = false;
  }
}

function readBound(reader: ArgumentReader): { value: number; isExclusive: boolean } {
  const text = reader.text(),
    isExclusive = text[0] === "(",
    value = numberOf(text.slice(isExclusive ? 1 : 0));
  return Number.isNaN(value) ? reader.failValue("a number") : { value, isExclusive };
}

function readReturned(list: readonly Uint8Array[]): Returned[] {
  const returned: Returned[] = [];
  for (let at = 0; at < list.length; at++) {
    const name = list[at].subarray(textOf(list[at])[0] === "@" ? 1 : 0);
    const isRenamed = at + 2 < list.length && /^AS$/i.test(textOf(list[at + 1]));
    returned.push({ name: textOf(name), as: isRenamed ? list[at += 2] : name });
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
      : returned.find(({ name }) => name === distanceName)?.as ?? null
  );
  const stored = (hasContent ? returned ?? [] : [])
    .filter(({ name }) => query.vectors.every(({ distanceName }) => distanceName !== name));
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
  const contentOf = ({ distances, values, all }: Hit) => {
    const content = new Map<Tree, Tree>();
    distanceNames.forEach((name, i) => {
      if (name === null || Number.isNaN(distances[i])) return;
      content.set(name, numberText(reportedDistance(distances[i], query.vectors[i].field)));
    });
    stored.forEach(({ as }, i) => values[i] !== null && content.set(as, values[i]));
    for (let i = 0; i < all.length; i += 2) content.set(all[i], all[i + 1]);
    return content;
  };
  const partsOf = (hit: Hit, isResp3: boolean) => {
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
      extra_attributes: hasContent ? contentOf(hit) : undefined,
      values: isResp3 ? [] : undefined,
    });
  };
  return {
    requests: [request],
    timeoutMs: options.timeoutMs,
    finish: ({ hits: [found], isResp3 }) => replyHits(found, options.limit, partsOf, isResp3),
  };
}

function* replyHits(
  found: Hits,
  { offset, count }: SearchArguments["limit"],
  partsOf: (hit: Hit, isResp3: boolean) => Map<Tree, Tree>,
  isResp3: boolean,
): Work<Finish> {
  const hits = (yield* collect(found.flow)).slice(offset, offset + count);
  const results = yield* collect(hits.values().map((hit) => partsOf(hit, isResp3)));
  const tree: Tree[] = [found.total];
  if (isResp3) return (reply) => writeTree(reply, resultMap(results, found.total), true);
  for (const parts of results) for (const part of parts.values()) tree.push(part);
  return (reply) => writeTree(reply, tree, false);
}
