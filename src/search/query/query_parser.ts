// Parses the query language of RediSearch.
//
//   query    filter [ =>[KNN k @field $vector [attribute value ...]] [attributes] ]
//   filter   * · words · @text:filter · @tag:{a | b} · @number:[from to] · @number>=5 ·
//            @geo:[lon lat radius unit] · @vector:[VECTOR_RANGE radius $vector] ·
//            ismissing(@field) · (filter) · -filter · ~filter ·
//            filter filter · filter | filter · filter=>{$attribute: value; ...}
//   words    word · "a phrase" · prefix* · *suffix · *infix* · %fuzzy% · w'wild?ard*' · $parameter
//
// From dialect 2 on, a field, `-` and `~` apply to one operand, and juxtaposition binds tighter than
// `|`. In dialect 1, a run of plain words is one operand, `|` binds tighter than juxtaposition, a
// field extends over `|`, and a sign extends over both.
// Unlike Redis's dialect 1, it accepts the syntax of later dialects, such as KNN and parameters,
// and rejects unknown fields as they do.
import {
  fieldByAlias,
  hasOption,
  type IndexDefinition,
  isSearchable,
  SearchError,
  type TagField,
} from "../definition.ts";
import { foldCase, numberOf } from "../text/tokenizer.ts";
import { isSameReading } from "./readings.ts";
import {
  ALL,
  allOf,
  anyOf,
  type Filter,
  NOTHING,
  partsOf,
  type Query,
  type QueryOptions,
  type VectorQuery,
} from "./query.ts";
import { QUOTED, StrayPunctuation } from "./stray_punctuation.ts";
import { QUERY_CHARACTERS_MAX, SyntaxCursor, unescaped } from "./syntax_cursor.ts";
import { escaped, tagText, TermFilters } from "./term_filters.ts";
import * as values from "./value_filters.ts";

const NESTING_MAX = 100;
/** The most filters in a query. They are limited because each is tested on every candidate. */
const FILTERS_MAX = 10_000;
/**
 * The most tags in a query. The limit is needed because parsing neither yields nor counts toward
 * the query's memory budget.
 */
const TAGS_MAX = 200_000;
const PARAMETER_BYTES_MAX = 8_000_000;
const PATTERN_CHARS_MAX = 256;
const WORD = /\$?(?:\\.|[^\s\\(){}[\]|@:;"'~=<>,$%*-]|(?<=[^\s(|:~-])['-])+/sy;
const WORD_CHARACTER = /[\p{L}\p{N}_]/u;
const IS_MISSING = /ismissing\s*\(\s*@/iy;
const INTERSECTION_END = /^[)|=\]}]?$/;
/** The characters at which the operand of each sign ends in dialect 1. */
const SIGN_ENDS = { "-": /^[)=\]}~"-]?$/, "~": /^[)=\]}~]?$/ };
const WILDCARD = /w'(?:\\.|[^'\\])*'/sy;
const TAG = /(?:\\.|[^\\|}])+/sy;
const QUOTED_TAG = new RegExp(`\\*?(?:${QUOTED.source})\\*?(?=\\s*[|}])`, "sy");
/** A parameter among the words of a tag. */
const TAG_PARAMETER = /(?<=^\*?|\s)\$(\w+)(?=\s|\*?$)/g;
const ATTRIBUTES = /=>\s*\{/y;
const PHONETIC_AHEAD = /\$phonetic\s*:/i;
const COMPARISONS = ["==", "!=", ">=", "<=", ">", "<"];
const NEEDS_DIALECT = "ERR dialects 1 and 2 read this query differently: add DIALECT 1 (Redis's " +
  "default) or DIALECT 2 to the command, or set search-default-dialect on the server";
const decoder = new TextDecoder();

type Operator = "and" | "or" | "-" | "~" | "field" | "attributes";

/**
 * Parses a query. Throws a SearchError if it is invalid, or if its meaning depends on a dialect
 * that `options` does not name.
 */
export function parseQuery(
  text: string,
  definition: IndexDefinition,
  options: QueryOptions,
): Query {
  const parser = new QueryParser(text, definition, options, options.dialect);
  const query = parser.parse();
  if (options.hasDialect || !parser.mayDependOnDialect) return query;
  try {
    const other = new QueryParser(text, definition, options, 1).parse();
    if (isSameReading(query.filter, other.filter)) return query;
  } catch (error) {
    // A query that only one dialect rejects is read differently too.
    if (!(error instanceof SearchError)) throw error;
  }
  throw new SearchError(NEEDS_DIALECT);
}

class QueryParser extends SyntaxCursor {
  #depth = 0;
  #filterCount = 0;
  #tagCount = 0;
  #parameterBytes = 0;
  readonly #ranges: VectorQuery[] = [];
  readonly #terms: TermFilters;
  /** The fields in which words are searched. */
  #textFields: readonly number[];
  readonly #allTextFields: readonly number[];
  /**
   * The value of each `$phonetic` attribute, keyed by its filter's offset in the query text. Null
   * if the query has no such attribute.
   */
  readonly #phonetics: Map<number, boolean> | null;
  #isPhonetic: boolean | undefined;
  readonly #stray: StrayPunctuation;
  /** The intersections that dialect 1 has made of runs of words. */
  #wordRuns: Set<Filter> | null = null;
  /** The last operator within the current parentheses. */
  #operator: Operator | null = null;
  #mixesOperators = false;

  constructor(
    text: string,
    readonly definition: IndexDefinition,
    readonly options: QueryOptions,
    readonly dialect: number,
  ) {
    super(text);
    this.#stray = new StrayPunctuation(text, definition, options);
    this.#terms = new TermFilters(definition, options);
    this.#textFields =
      this.#allTextFields =
        options.textFields?.map((name) => this.#textField(name)) ??
          definition.fields.flatMap(({ type }, number) => type === "TEXT" ? [number] : []);
    this.#phonetics = PHONETIC_AHEAD.test(text) ? new Map() : null;
  }

  /**
   * Whether dialect 1 could read the parsed query differently. The dialects differ in precedence,
   * which matters only where different operators meet. A query with parameters, such as any vector
   * query, has one meaning, because Redis's dialect 1 rejects it.
   */
  get mayDependOnDialect(): boolean {
    return this.#mixesOperators && this.#parameterBytes === 0;
  }

  parse(): Query {
    if (this.text.length > QUERY_CHARACTERS_MAX) {
      this.fail(`The query is longer than ${QUERY_CHARACTERS_MAX} characters`);
    }
    this.#skipStray();
    if (this.next() === "") return { filter: NOTHING, nearest: null, vectors: [] };
    // `$phonetic` comes after the words that it applies to, so collect it in a first pass.
    const start = this.at;
    if (this.#phonetics !== null) this.#expression();
    this.at = start;
    this.#ranges.length = this.#filterCount = 0;
    this.#tagCount = this.#parameterBytes = 0;
    const { slop, isInOrder, filters } = this.options;
    let filter = this.#withProximity(this.#expression(), slop, isInOrder);
    if (filters.length > 0) filter = { kind: "and", of: [filter, ...filters] };
    const nearest = this.accept("=>") ? this.#nearest() : null;
    if (this.next() !== "") this.failHere();
    return {
      filter,
      nearest,
      vectors: nearest === null ? this.#ranges : [nearest, ...this.#ranges],
    };
  }

  #noteOperator(operator: Operator): void {
    this.#mixesOperators ||= this.#operator !== null && this.#operator !== operator;
    this.#operator = operator;
  }

  #expression(): Filter {
    if (this.dialect === 1) return this.#intersectionOfUnions(INTERSECTION_END);
    return this.#union(() => {
      const of = [this.#operand()];
      while (!INTERSECTION_END.test(this.next())) {
        this.#noteOperator("and");
        of.push(this.#operand());
      }
      if (this.next() === "|") this.#noteOperator("or");
      return allOf(of);
    });
  }

  /** Parses an expression of dialect 1, up to a character that matches `end`. */
  #intersectionOfUnions(end: RegExp): Filter {
    const fields = this.#textFields;
    const of: Filter[] = [];
    do {
      const filter = this.#union(() => this.#operand());
      this.#textFields = fields;
      // SLOP and INORDER apply to the direct parts of an intersection.
      of.push(...this.#wordRuns?.has(filter) ? partsOf(filter) : [filter]);
    } while (!end.test(this.next()));
    return allOf(of);
  }

  #union(read: () => Filter): Filter {
    const of = [read()];
    while (this.accept("|")) of.push(read());
    return anyOf(of);
  }

  #operand(): Filter {
    if (++this.#depth > NESTING_MAX) {
      this.fail(`The query is nested more than ${NESTING_MAX} levels deep`);
    }
    if (++this.#filterCount > FILTERS_MAX * 2) {
      this.fail(`The query has more than ${FILTERS_MAX} terms`);
    }
    this.#skipStray();
    const start = this.at, outer = this.#isPhonetic;
    this.#isPhonetic = this.#phonetics?.get(start) ?? outer;
    const filter = this.#primary();
    this.#isPhonetic = outer;
    this.#depth--;
    this.#skipStray();
    if (this.match(ATTRIBUTES) === null) return filter;
    this.#noteOperator("attributes");
    const attributed = this.#withAttributes(filter, start);
    this.#skipStray();
    return attributed;
  }

  #signedOperand(sign: "-" | "~"): Filter {
    this.#noteOperator(sign);
    return this.dialect === 1 ? this.#intersectionOfUnions(SIGN_ENDS[sign]) : this.#operand();
  }

  #primary(): Filter {
    if (this.match(/\*(?![^\s)=|,<>])/y) !== null) return ALL;
    if (this.accept("-")) return { kind: "not", of: this.#signedOperand("-") };
    if (this.accept("~")) return { kind: "optional", of: this.#signedOperand("~") };
    if (this.accept("@")) return this.#fieldFilter();
    if (this.accept("(")) {
      const outer = this.#operator;
      this.#operator = null;
      const filter = this.#expression();
      this.#operator = outer;
      return this.#expectAfter(filter, ")");
    }
    if (this.match(IS_MISSING) !== null) {
      return this.#expectAfter({ kind: "missing", field: this.#field() }, ")");
    }
    return this.dialect === 1 ? this.#wordRun() : this.#words();
  }

  #expectAfter<Result>(result: Result, sign: string): Result {
    this.expect(sign);
    return result;
  }

  // ---- attributes -------------------------------------------------------------------------------

  /** Parses the attributes after the opening `{`. */
  *#attributes(): Generator<[name: string, value: string]> {
    while (!this.accept("}")) {
      this.expect("$");
      yield [this.#expectAfter(this.#name(), ":"), this.#value()];
      this.#skipStray();
      this.accept(";");
    }
  }

  #withAttributes(filter: Filter, start: number): Filter {
    let weight = 1, slop: number | undefined, isInOrder: boolean | undefined;
    for (const [name, value] of this.#attributes()) {
      const invalid = () => this.fail(`Invalid value (${value}) for \`${name}\``);
      const number = numberOf(value);
      const flag = () => /^(?:true|false|0|1)$/i.test(value) ? /^[t1]/i.test(value) : invalid();
      if (/^weight$/i.test(name)) weight = number >= 0 ? number : invalid();
      else if (/^slop$/i.test(name)) {
        slop = Number.isInteger(number) && number >= -1 ? number : invalid();
      } else if (/^inorder$/i.test(name)) isInOrder = flag();
      else if (/^phonetic$/i.test(name)) this.#phonetics!.set(start, flag());
      else if (filter.kind !== "range") this.fail(`Invalid attribute ${name}`);
      else this.#setVectorAttribute(filter.vector, name, value);
    }
    const of = this.#withProximity(filter, slop, isInOrder);
    return weight === 1 ? of : { kind: "weighted", of, weight };
  }

  /** Applies SLOP and INORDER to an intersection. A phrase keeps its own proximity. */
  #withProximity(filter: Filter, slop?: number, isInOrder?: boolean): Filter {
    const isLimited = slop !== undefined && slop >= 0;
    if (filter.kind !== "and" || filter.slop !== undefined || !isLimited && !isInOrder) {
      return filter;
    }
    this.#terms.requirePositions();
    return { ...filter, slop: isLimited ? slop : Infinity, isInOrder };
  }

  #setVectorAttribute(query: VectorQuery, name: string, value: string): void {
    if (/^(?:K|RADIUS)$/i.test(name) || !values.setVectorAttribute(query, name, value)) {
      this.fail(`Invalid attribute ${name}`);
    }
  }

  // ---- fields -----------------------------------------------------------------------------------

  #field(): number {
    const name = this.#name(), field = fieldByAlias(this.definition, name);
    return field === undefined
      ? this.fail(`Unknown field '${name}'`)
      : this.definition.fields.indexOf(field);
  }

  #textField(name: string): number {
    if (hasOption(this.definition, "NOFIELDS")) {
      this.fail("Searching one TEXT field needs an index without NOFIELDS");
    }
    return values.fieldNumber(this.definition, name, "TEXT");
  }

  #fieldFilter(): Filter {
    const { definition } = this, number = this.#field(), field = definition.fields[number];
    if (field.type === "TEXT") return this.#inTextFields(field.alias);
    const comparison = field.type === "NUMERIC" ? this.acceptOneOf(COMPARISONS) : null;
    if (comparison !== null) return this.#comparison(number, comparison);
    this.expect(":");
    if (field.type === "TAG") return this.#tags(number, field);
    this.expect("[");
    if (field.type === "VECTOR") return this.#expectAfter(this.#range(field.alias), "]");
    if (field.type === "GEO") {
      const words = Array.from({ length: 4 }, () => this.#value());
      return this.#expectAfter(values.geoFilter(definition, number, words), "]");
    }
    const from = this.#bound(), to = this.next() === "]" ? from : this.#bound();
    return this.#expectAfter(values.numberFilter(definition, number, from, to), "]");
  }

  /** `@a|b:filter` */
  #inTextFields(first: string): Filter {
    const fields = [this.#textField(first)], outer = this.#textFields;
    while (this.accept("|")) fields.push(this.#textField((this.accept("@"), this.#name())));
    this.expect(":");
    this.#textFields = fields.filter((field) => outer.includes(field));
    this.#noteOperator("field");
    const filter = this.#operand();
    // In dialect 1, the fields apply until the union ends.
    if (this.dialect !== 1) this.#textFields = outer;
    return filter;
  }

  #comparison(field: number, sign: string): Filter {
    const bound = { value: this.#number(), isExclusive: sign.length === 1 };
    const from = sign[0] === "<" ? { value: -Infinity, isExclusive: false } : bound;
    const to = sign[0] === ">" ? { value: Infinity, isExclusive: false } : bound;
    const of = values.numberFilter(this.definition, field, from, to);
    return sign === "!=" ? { kind: "not", of } : of;
  }

  #bound(): values.Bound {
    this.accept(",");
    const isExclusive = this.accept("(");
    return { value: this.#number(), isExclusive };
  }

  #tags(number: number, field: TagField): Filter {
    // LangChain writes alternatives as ({a}|{b}).
    if (this.accept("(")) {
      if (++this.#depth > NESTING_MAX) {
        this.fail(`The query is nested more than ${NESTING_MAX} levels deep`);
      }
      const filter = this.#union(() => this.#tags(number, field));
      this.#depth--;
      return this.#expectAfter(filter, ")");
    }
    this.expect("{");
    const filter = this.#expectAfter(this.#union(() => this.#tag(number, field)), "}");
    return isSearchable(field) ? filter : values.NO_MATCH;
  }

  #tag(number: number, field: TagField): Filter {
    if (++this.#tagCount > TAGS_MAX) this.fail(`The query has more than ${TAGS_MAX} tags`);
    const terms = this.#terms, pattern = this.#wildcard();
    if (pattern !== null) {
      return terms.wildcard([number], field.isCaseSensitive ? pattern : foldCase(pattern));
    }
    const parameter = this.match(/\*?\$\w+\*?(?=\s*[|}])/y);
    if (parameter !== null) {
      const source = parameter.replace(TAG_PARAMETER, (_, name) => this.#escapedParameter(name));
      // An empty parameter value is data, so it is not an error even if the field does not index
      // empty tags.
      const isMissing = source === "" && !field.flags.includes("INDEXEMPTY");
      return isMissing ? values.NO_MATCH : terms.tag(number, field, source);
    }
    const quoted = this.match(QUOTED_TAG)
      ?.replace(/["']([^]*)["']/, (_, inner) => escaped(tagText(inner)));
    if (quoted !== undefined) return terms.tag(number, field, quoted);
    if (this.next() === '"') this.fail("Syntax error: a quotation mark is not closed");
    const source = this.match(TAG) ?? this.failHere(), trimmed = source.trimEnd();
    const endsInEscape = trimmed.replace(/\\[^]/g, "").endsWith("\\");
    const words = (endsInEscape ? source.slice(0, trimmed.length + 1) : trimmed).replace(
      TAG_PARAMETER,
      (word, name) => this.options.parameters.has(name) ? this.#escapedParameter(name) : word,
    );
    return terms.tag(number, field, words);
  }

  // ---- words ------------------------------------------------------------------------------------

  /**
   * Parses an operand of dialect 1. As in RediSearch, a run of plain words ends before a stop word,
   * and before a number that is not its second word.
   */
  #wordRun(): Filter {
    const of: Filter[] = [];
    for (let word = this.#nextPlainWord(); word !== null; word = this.#nextPlainWord()) {
      if (of.length > 1 && !Number.isNaN(numberOf(word))) break;
      const filter = this.#words();
      if (filter !== NOTHING) of.push(filter);
      else if (of.length === 0) return NOTHING;
      else if (WORD_CHARACTER.test(word)) {
        // Unlike mere punctuation, a stop word is the next operand.
        this.at -= word.length;
        break;
      }
      this.#skipStray();
    }
    if (of.length < 2) return of[0] ?? this.#words();
    const run = allOf(of);
    this.#wordRuns ??= new Set();
    this.#wordRuns.add(run);
    return run;
  }

  /** Returns the next word without consuming it. Null for anything else, such as a prefix. */
  #nextPlainWord(): string | null {
    const { at } = this;
    const other = this.match(WILDCARD) ?? this.match(QUOTED) ?? this.match(IS_MISSING);
    const word = other === null ? this.match(WORD) : null;
    const isPrefix = this.text[this.at] === "*";
    this.at = at;
    return isPrefix ? null : word;
  }

  #words(): Filter {
    const fields = this.#textFields, terms = this.#terms, pattern = this.#wildcard();
    if (++this.#filterCount > FILTERS_MAX * 2) {
      this.fail(`The query has more than ${FILTERS_MAX} terms`);
    }
    if (pattern !== null) return terms.wildcard(fields, foldCase(pattern));
    const quoted = this.match(QUOTED);
    // An empty string without a field name is treated as a stop word, unless some field has
    // INDEXEMPTY.
    if (quoted?.length === 2 && fields === this.#allTextFields && !terms.hasEmpty(fields)) {
      return NOTHING;
    }
    if (quoted !== null) return terms.phrase(fields, quoted.slice(1, -1));
    const distance = this.match(/%{1,3}/y)?.length ?? 0;
    if (distance > 0) this.#skipStray();
    const hasLeadingStar = distance === 0 && this.accept("*"),
      word = this.match(WORD) ?? this.failHere();
    const parameter = word[0] === "$"
      ? decoder.decode(this.#parameter(unescaped(word.slice(1))))
      : null;
    const source = parameter === null ? word : escaped(parameter);
    if (distance > 0) {
      this.#skipStray();
      return this.#expectAfter(terms.fuzzy(fields, source, distance), "%".repeat(distance));
    }
    const hasTrailingStar = this.text[this.at] === "*" && this.accept("*");
    if (hasLeadingStar || hasTrailingStar) {
      return terms.affix(fields, source, hasLeadingStar, hasTrailingStar);
    }
    return parameter === null
      ? terms.word(fields, word, this.#isPhonetic)
      : terms.parameter(fields, parameter, this.#isPhonetic);
  }

  #wildcard(): string | null {
    const source = this.match(WILDCARD)?.slice(2, -1);
    if (source === undefined) return null;
    const pattern = source[0] === "$" ? decoder.decode(this.#parameter(source.slice(1))) : source;
    if (pattern.length > PATTERN_CHARS_MAX) {
      this.fail(`The wildcard pattern has more than ${PATTERN_CHARS_MAX} characters`);
    }
    return pattern;
  }

  // ---- vectors ----------------------------------------------------------------------------------

  #range(alias: string): Filter {
    if (!this.acceptWord("VECTOR_RANGE")) this.failHere();
    const radius = this.#value(), vector = this.#vector(alias);
    values.setVectorAttribute(vector, "RADIUS", radius);
    this.#ranges.push(vector);
    return { kind: "range", vector };
  }

  #nearest(): VectorQuery {
    this.expect("[");
    if (!this.acceptWord("KNN")) this.failHere();
    const count = this.#expectAfter(this.#value(), "@"),
      alias = this.#name(),
      query = this.#vector(alias);
    values.setVectorAttribute(query, "K", count);
    query.distanceName = `__${alias}_score`;
    while (!this.accept("]")) this.#setVectorAttribute(query, this.#value(), this.#value());
    if (this.match(ATTRIBUTES) === null) return query;
    for (const [name, value] of this.#attributes()) this.#setVectorAttribute(query, name, value);
    return query;
  }

  #vector(alias: string): VectorQuery {
    this.expect("$");
    return values.vectorQuery(this.definition, alias, this.#parameter(this.#token()));
  }

  // ---- tokens -----------------------------------------------------------------------------------

  #skipStray(): void {
    while (this.next() !== "" && this.#stray.isAt(this.at)) this.at++;
  }

  #number(): number {
    this.skipSpace();
    const { at } = this, sign = this.match(/[+-](?=\$)/y), value = numberOf(this.#value());
    if (Number.isNaN(value)) this.fail(`Syntax error at offset ${at}: expected a number`);
    return sign === "-" ? -value : value;
  }

  /** A token, or the text of a parameter. */
  #value(): string {
    return this.accept("$") ? decoder.decode(this.#parameter(this.#token())) : this.#token();
  }

  #parameter(name: string): Uint8Array {
    const value = this.options.parameters.get(name) ?? this.fail(`No such parameter \`${name}\``);
    // Each use is a copy, so a short query could otherwise expand to gigabytes.
    if ((this.#parameterBytes += value.length) <= PARAMETER_BYTES_MAX) return value;
    return this.fail(`The query uses more than ${PARAMETER_BYTES_MAX} bytes of parameters`);
  }

  #escapedParameter(name: string): string {
    return escaped(decoder.decode(this.#parameter(name)));
  }

  #name(): string {
    return this.until(/[\s:;|(){}[\]=!<>]/);
  }

  #token(): string {
    this.skipSpace();
    return this.until(/[\s;,[\](){}|]/);
  }

  protected override fail(what: string): never {
    throw new SearchError(what);
  }
}
