// FT.HYBRID: a text search and a vector search, whose rankings are fused into one.
import { latin1 } from "../../bytes/latin1.ts";
import { ALL_FIELDS, DocumentColumns, KEY, SCORE } from "../../search/aggregate/columns.ts";
import { byteText } from "../../search/aggregate/value.ts";
import type { IndexDefinition } from "../../search/definition.ts";
import { type Hit, hitBytes, type SearchRequest } from "../../search/query/hit.ts";
import { ALL, type Query, type VectorQuery } from "../../search/query/query.ts";
import { parseQuery } from "../../search/query/query_parser.ts";
import { setVectorAttribute, vectorQuery } from "../../search/query/value_filters.ts";
import { reportedDistance } from "../../search/vectors/vector_math.ts";
import { rowTree } from "./aggregate_plan.ts";
import { ArgumentReader, fail, textOf } from "./argument_reader.ts";
import { Pipeline } from "./pipeline_arguments.ts";
import { QueryArguments, RESULTS_MAX } from "./query_arguments.ts";
import { forEach, type QueryPlan } from "./query_plan.ts";
import { Decimal, mapOf, writeTree } from "./search_replies.ts";

const DEFAULT_NEAREST = 10, DEFAULT_ROWS = 10;
/** RediSearch prints this many digits of a fused score. */
const SCORE_DIGITS = 12;

interface FusedHit extends Hit {
  /** The document's score in the text search and in the vector search, if that search found it. */
  readonly scores: (number | undefined)[];
}

class HybridArguments extends QueryArguments {
  /** FT.HYBRID never uses dialect 1 in Redis. */
  override hasDialect = true;
  readonly pipeline: Pipeline;
  readonly text: string;
  readonly vectorField: string;
  readonly vector: Uint8Array;
  readonly vectorAttributes: [string, Uint8Array][] = [];
  isRange = false;
  vectorFilter: string | null = null;
  /** The names of the text score, the vector score and the fused score. */
  readonly names: [string | null, string | null, string] = [null, null, SCORE];
  isLinear = false;
  window = 20;
  constant = 60;
  readonly weights = [0.3, 0.7];

  constructor(readonly reader: ArgumentReader) {
    super();
    this.pipeline = new Pipeline(reader);
    reader.expect("SEARCH");
    this.text = reader.text();
    while (!reader.accept("VSIM")) {
      const option = reader.option();
      if (option === "YIELD_SCORE_AS") this.names[0] = reader.text();
      else if (!this.read(option, reader)) reader.failUnknown();
    }
    this.vectorField = reader.text().replace(/^@/, "");
    this.vector = reader.bytes();
    while (this.#readVectorOption());
    while (!reader.isDone) {
      const option = reader.option();
      if (option === "COMBINE") this.#readFusion();
      // NOSORT is ignored: it allows any order, including the fused one.
      else if (option !== "NOSORT" && !this.pipeline.read(option) && !this.read(option, reader)) {
        reader.failUnknown();
      }
    }
  }

  #readVectorOption(): boolean {
    const { reader } = this;
    if (reader.next === "KNN" || reader.next === "RANGE") {
      const method = reader.option(), left = reader.args.length - reader.at - 1;
      this.isRange = method === "RANGE";
      if (!/^\d+$/.test(reader.next)) {
        fail("ERR Invalid argument count: expected an unsigned integer");
      }
      if (Number(reader.next) > left) {
        fail(`ERR Expected arguments ${reader.next}, but ${left} were provided`);
      }
      for (const [name, value] of reader.pairs()) {
        if (/^(?:COMBINE|FILTER|PARAMS)$/i.test(name)) {
          fail(`ERR Unknown argument \`${name}\` in ${method}`);
        }
        if (/^YIELD_SCORE_AS$/i.test(name)) this.names[1] = textOf(value);
        else this.vectorAttributes.push([name, value]);
      }
    } else if (this.vectorFilter === null && reader.accept("FILTER")) {
      if (/^\d+$/.test(reader.next)) reader.integer();
      this.vectorFilter = reader.text();
      while (/^(?:POLICY|BATCH_SIZE)$/.test(reader.next)) {
        this.vectorAttributes.push([reader.option(), reader.bytes()]);
      }
    } else if (reader.accept("YIELD_SCORE_AS")) this.names[1] = reader.text();
    else return false;
    return true;
  }

  #readFusion(): void {
    const { reader } = this;
    this.isLinear = reader.choice(["RRF", "LINEAR"]) === "LINEAR";
    const end = /^\d+$/.test(reader.next) ? reader.integer() + reader.at : 0;
    while (reader.at < end || reader.next === "YIELD_SCORE_AS") {
      const option = reader.option();
      if (option === "WINDOW") this.window = reader.integer(1, RESULTS_MAX);
      else if (option === "YIELD_SCORE_AS") this.names[2] = reader.text();
      else if (option === "CONSTANT" && !this.isLinear) this.constant = reader.number();
      else if (option === "ALPHA" && this.isLinear) this.weights[0] = reader.number();
      else if (option === "BETA" && this.isLinear) this.weights[1] = reader.number();
      else reader.failUnknown();
    }
  }
}

function parseNonVectorQuery(
  clause: "SEARCH" | "VSIM FILTER",
  text: string,
  definition: IndexDefinition,
  options: HybridArguments,
): Query {
  const query = parseQuery(text, definition, options);
  return query.vectors.length === 0
    ? query
    : fail(`ERR Vector expressions are not allowed in FT.HYBRID ${clause}`);
}

function similarityQuery(options: HybridArguments, definition: IndexDefinition): Query {
  if (options.isRange && !options.vectorAttributes.some(([name]) => /^RADIUS$/i.test(name))) {
    fail("ERR Missing required argument RADIUS");
  }
  const name = /^\$(\w+)$/.exec(latin1(options.vector))?.[1];
  const blob = name === undefined
    ? options.vector
    : options.parameters.get(name) ?? fail(`No such parameter \`${name}\``);
  const vector = vectorQuery(definition, options.vectorField, blob),
    { isRange, vectorFilter } = options;
  if (!isRange) vector.count = DEFAULT_NEAREST;
  for (const [attribute, value] of options.vectorAttributes) {
    const isMisplaced = attribute.toUpperCase() === (isRange ? "K" : "RADIUS");
    if (isMisplaced || !setVectorAttribute(vector, attribute, textOf(value))) {
      fail(`ERR Unknown argument \`${attribute}\``);
    }
  }
  const filter = vectorFilter === null
    ? ALL
    : parseNonVectorQuery("VSIM FILTER", vectorFilter, definition, options).filter;
  if (!isRange) return { filter, nearest: vector, vectors: [vector] };
  return {
    filter: { kind: "and", of: [{ kind: "range", vector }, filter] },
    nearest: null,
    vectors: [vector],
  };
}

/**
 * Converts a hit's distance to a similarity. For normalized vectors it is 0 to 1, and 1 is nearest.
 */
function similarityOf({ distances: [exact] }: Hit, { field }: VectorQuery): number {
  const distance = reportedDistance(exact, field);
  return field.metric === "L2" ? 1 / (1 + distance) : 1 - distance / 2;
}

export function planHybrid(args: readonly Uint8Array[], definition: IndexDefinition): QueryPlan {
  const options = new HybridArguments(new ArgumentReader(args)),
    { pipeline, names, window } = options;
  const text = parseNonVectorQuery("SEARCH", options.text, definition, options),
    similar = similarityQuery(options, definition);
  const columns = new DocumentColumns(definition, []), isLoaded = pipeline.seen.has("LOAD");
  const rounded = (score?: number) =>
    score === undefined ? score : Number(score.toPrecision(SCORE_DIGITS));
  if (!isLoaded) columns.load(KEY);
  names.forEach((name, i) => {
    // With LOAD, the fused score is only returned if it is named.
    if (name === null || isLoaded && name === SCORE) return;
    columns.define(
      byteText(name),
      (hit) => rounded(i === 2 ? hit.score : (hit as FusedHit).scores[i]),
      true,
    );
  });
  pipeline.compile(columns, true);
  const common = {
    count: window,
    offset: 0,
    scorer: options.scorer,
    attributes: columns.attributes,
    readsAll: columns.has(ALL_FIELDS),
    returnsArrays: false,
  };
  const requests: SearchRequest[] = [
    {
      ...common,
      query: text,
      order: { by: "score", isDescending: true },
      ...text.filter === ALL ? {} : { wordlessScore: 0 },
    },
    { ...common, query: similar, order: { by: { vector: 0 }, isDescending: false } },
  ];
  const startedAtMs = performance.now();
  return {
    requests,
    timeoutMs: options.timeoutMs,
    *finish({ hits, context: { budget, results } }) {
      const fused = new Map<string, FusedHit>();
      for (const [side, { flow }] of hits.entries()) {
        let rank = 0;
        yield* forEach(flow, (hit) => {
          budget.charge(hitBytes(hit));
          const key = latin1(hit.key), found = fused.get(key) ?? { ...hit, score: 0, scores: [] };
          const score = found.scores[side] = side === 0
            ? hit.score
            : similarityOf(hit, similar.vectors[0]);
          found.score += options.isLinear
            ? options.weights[side] * score
            : 1 / (options.constant + ++rank);
          fused.set(key, found);
        });
      }
      const ranked = [...fused.values()].sort((a, b) => b.score - a.score || a.created - b.created);
      for (const hit of ranked) hit.score = rounded(hit.score)!;
      const isLimited = pipeline.seen.has("LIMIT") || pipeline.seen.has("SORTBY");
      const rows = pipeline.run(columns.rowsOf(ranked), budget);
      yield* forEach(rows, (row) => {
        if (isLimited || results.length < DEFAULT_ROWS) results.add(rowTree(pipeline.named(row)));
      });
      const tree = mapOf({
        total_results: pipeline.total,
        results,
        warnings: [],
        execution_time: new Decimal(performance.now() - startedAtMs),
      });
      return (reply) => writeTree(reply, tree, results.isResp3);
    },
  };
}
