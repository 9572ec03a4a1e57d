// FT.INFO, FT.TAGVALS and FT.ALIASLIST.
import { SEARCH_CURSORS_MAX } from "../../limits.ts";
import {
  fieldByAlias,
  type IndexDefinition,
  type IndexField,
  type VectorField,
} from "../../search/definition.ts";
import { TERM_WORDS } from "../../search/documents/document_view.ts";
import { SLOT } from "../../search/memory/index_memory.ts";
import { isStepOver, type Work } from "../../runtime/pacing.ts";
import type { SearchIndex } from "../../search/search_index.ts";
import { termKey } from "../../search/text/term_dictionary.ts";
import { fail, textOf } from "./argument_reader.ts";
import { noSuchIndex } from "./index_access.ts";
import type { QueryPlan } from "./query_plan.ts";
import type { ReplyFormat } from "./result_list.ts";
import { Decimal, mapOf, type Tree, writeTree } from "./search_replies.ts";

const MEBIBYTE = 2 ** 20;
/** The size of a posting, plus the matching term entry in the document's record. */
const POSTING_BYTES = (1 + TERM_WORDS) * 4;

/** The memory charged for each tag of FT.TAGVALS, in addition to its text. */
const TAG_BYTES = 64;
const WORD_BYTES = 4, KEY_BRANCH_BYTES = 16;

interface Statistics {
  /** Counts that are added up over the shard groups. */
  readonly counts: Readonly<Record<string, number>>;
  readonly lastFailure: readonly string[];
}

/** Wraps a result as Work that never yields. */
function* finishedWork<Result>(result: Result): Work<Result> {
  yield* [];
  return result;
}

/**
 * Returns an index's statistics. They exclude `foreignCount` documents, which are in the slots of
 * other shard groups and are counted there.
 */
function statisticsOf(index: SearchIndex, foreignCount: number): Statistics {
  const { hashes, bytes, searches, searchTimeUs, failures, isFilled } = index.numbers;
  const stores = [...index.vectors.values()];
  const counts = {
    documents: Math.max(0, hashes - foreignCount),
    bytes,
    searches,
    searchTimeUs,
    failures,
    scanning: isFilled ? 0 : 1,
    terms: index.word(SLOT.termCount),
    postings: index.word(SLOT.postingCount),
    words: index.word(SLOT.wordCount),
    cursors: index.word(SLOT.cursorCount),
    allCursors: index.memory.cursorCount,
    vectorBytes: stores.reduce((sum, store) => sum + store.bytes, 0),
    unlinked: stores.reduce((sum, store) => sum + store.pendingCount, 0),
  };
  if (!index.isUsable) return { counts, lastFailure: ["The index has outgrown its memory"] };
  return { counts, lastFailure: index.read(() => index.lastFailure) };
}

export function planInfo(
  _: readonly Uint8Array[],
  definition: IndexDefinition,
): QueryPlan<Statistics> {
  return {
    requests: [],
    timeoutMs: 0,
    *summarize(index, openSnapshot) {
      return statisticsOf(index, index.isUsable ? yield* openSnapshot().countForeign() : 0);
    },
    finish({ summaries, context: { index, results: { format } } }) {
      const sum = (name: string) =>
        summaries.reduce((total, { counts }) => total + (counts[name] ?? 0), 0);
      const megabytes = (bytes: number) => new Decimal(bytes / MEBIBYTE);
      const [error = "N/A", key = "N/A"] = summaries.flatMap(({ lastFailure }) => lastFailure);
      const { prefixes, fields, stopwords, options = [], language = "english", score = 1 } =
        definition;
      const documents = sum("documents"),
        postings = sum("postings"),
        isIndexing = sum("scanning") > 0;
      const tree = mapOf({
        index_name: index.name,
        index_options: options,
        index_definition: mapOf({
          key_type: definition.isJson ? "JSON" : "HASH",
          prefixes: prefixes.length === 0 ? [""] : prefixes,
          filter: definition.filter,
          default_language: language === "english" ? undefined : language,
          default_score: String(score),
          score_field: definition.scoreField?.name,
          indexes_all: "false",
        }),
        attributes: fields.map((field) => describeField(field, format)),
        num_docs: documents,
        max_doc_id: documents,
        num_terms: sum("terms"),
        num_records: postings,
        inverted_sz_mb: megabytes(postings * POSTING_BYTES),
        vector_index_sz_mb: megabytes(sum("vectorBytes")),
        doc_table_size_mb: megabytes(
          Math.max(0, sum("bytes") - sum("vectorBytes") - postings * POSTING_BYTES),
        ),
        offset_vectors_sz_mb: megabytes(sum("words") * WORD_BYTES),
        key_table_size_mb: megabytes(documents * KEY_BRANCH_BYTES),
        total_index_memory_sz_mb: megabytes(sum("bytes")),
        records_per_doc_avg: new Decimal(postings / (documents || 1)),
        bytes_per_record_avg: new Decimal(POSTING_BYTES),
        offsets_per_term_avg: new Decimal(sum("words") / (postings || 1)),
        offset_bits_per_record_avg: new Decimal(WORD_BYTES * 8),
        hash_indexing_failures: sum("failures"),
        indexing: isIndexing ? 1 : 0,
        percent_indexed: new Decimal(isIndexing ? 0 : 1),
        number_of_uses: sum("searches"),
        total_query_time_ms: new Decimal(sum("searchTimeUs") / 1000),
        unlinked_vectors: sum("unlinked"),
        cleaning: 0,
        // go-redis reads these by position. No cursor is locked for a read, so all count as idle.
        cursor_stats: mapOf({
          global_idle: sum("allCursors"),
          global_total: sum("allCursors"),
          index_capacity: SEARCH_CURSORS_MAX * summaries.length,
          index_total: sum("cursors"),
        }),
        "Index Errors": mapOf({
          "indexing failures": sum("failures"),
          "last indexing error": error,
          "last indexing error key": key,
        }),
        stopwords_list: stopwords ?? undefined,
      });
      return finishedWork((reply) => writeTree(reply, tree, format.isResp3));
    },
  };
}

/**
 * Describes a field for FT.INFO. In RESP2 its flags follow its name-value pairs in the same array.
 */
function describeField(field: IndexField, { isResp3, isGlide }: ReplyFormat): Tree {
  const pairs = mapOf({ identifier: field.name, attribute: field.alias, type: field.type });
  const flags = [...field.flags];
  if (field.type === "TEXT") pairs.set("WEIGHT", String(field.weight));
  else if (field.type === "TAG") {
    pairs.set("SEPARATOR", field.separator);
    if (field.isCaseSensitive) flags.unshift("CASESENSITIVE");
  } else if (field.type === "VECTOR") {
    pairs.set("algorithm", field.algorithm).set("data_type", field.numbers)
      .set("dim", field.dimensions).set("distance_metric", field.metric);
    for (const [name, value] of Object.entries(field.attributes)) {
      pairs.set(
        name === "M" ? name : name.toLowerCase(),
        Number.isInteger(value) ? value : String(value),
      );
    }
    if (isGlide) pairs.set("index", describeVectorsAsValkey(field));
  }
  return isResp3 ? pairs.set("flags", flags) : [...[...pairs].flat(), ...flags];
}

/** Open WebUI reads `dimensions` here, to reject the vectors of another embedding model. */
function describeVectorsAsValkey({ dimensions, metric, numbers, algorithm }: VectorField): Tree {
  return mapOf({
    dimensions,
    distance_metric: metric,
    data_type: numbers,
    algorithm: mapOf({ name: algorithm }),
  });
}

export function planTagValues(
  args: readonly Uint8Array[],
  definition: IndexDefinition,
): QueryPlan<string[]> {
  const name = textOf(args[2]),
    field = fieldByAlias(definition, name) ?? fail(`ERR No such field: ${name}`);
  if (field.type !== "TAG") fail(`ERR Not a tag field: ${name}`);
  return {
    requests: [],
    timeoutMs: 0,
    *summarize(index, openSnapshot) {
      const { dictionary } = index, snapshot = openSnapshot(), tags: string[] = [];
      const prefix = termKey(definition.fields.indexOf(field), "");
      const visit = (term: number) => {
        if (dictionary.postingsOf(term).some((id) => snapshot.open(id) !== null)) {
          const tag = dictionary.textOf(term);
          snapshot.budget.charge(TAG_BYTES + tag.length * 3);
          tags.push(tag);
        }
        return !isStepOver();
      };
      for (let from: Uint8Array | null = prefix;; yield null) {
        if ((from = index.read(() => dictionary.terms.scan(prefix, from!, visit))) === null) {
          return tags;
        }
      }
    },
    finish: ({ summaries }) =>
      replySet(summaries.length === 1 ? summaries[0] : [...new Set(summaries.flat())].sort()),
  };
}

export function planAliasList(
  args: readonly Uint8Array[],
  { aliases = [] }: IndexDefinition,
): QueryPlan {
  const name = textOf(args[1]);
  if (aliases.includes(name)) fail(noSuchIndex(name));
  return { requests: [], timeoutMs: 0, finish: () => replySet(aliases) };
}

function replySet(texts: readonly string[]): ReturnType<QueryPlan["finish"]> {
  return finishedWork((reply) => {
    reply.set(texts.length);
    for (const text of texts) reply.bulkText(text);
  });
}
