// The columns of rows at each stage of an aggregation. A document attribute becomes a column when
// it is first referenced.
import { latin1 } from "../../bytes/latin1.ts";
import { parsePath } from "../../json/path_parser.ts";
import { type Attribute, fieldByAlias, type IndexDefinition, SearchError } from "../definition.ts";
import type { Hit } from "../query/hit.ts";
import type { VectorQuery } from "../query/query.ts";
import { reportedDistance } from "../vectors/vector_math.ts";
import type { Row, Value } from "./value.ts";

export interface Column {
  readonly index: number;
  /** Whether its string values are compared as numbers. */
  readonly isNumeric: boolean;
}

/** Undefined if the hit has no such value. */
type Source = (hit: Hit) => Value | undefined;

export const KEY = "__key", SCORE = "__score";
/** The name of the column for LOAD *, which holds all field names and values in one list. */
export const ALL_FIELDS = "";
const encoder = new TextEncoder(), decoder = new TextDecoder();

/** Resolves a name in RETURN or LOAD to an index field, a hash field or a JSONPath. */
export function resolveAttribute(definition: IndexDefinition, name: string): Attribute {
  const isPath = definition.isJson === true && name.startsWith("$");
  return fieldByAlias(definition, name) ??
    (isPath ? { name, path: parsePath(name).segments } : { name });
}

export class Columns {
  readonly #columns = new Map<string, Column>();

  get names(): readonly string[] {
    return [...this.#columns.keys()];
  }

  /** Returns the column's index. It replaces any column of that name. */
  add(name: string, isNumeric = false): number {
    const index = this.#columns.get(name)?.index ?? this.#columns.size;
    this.#columns.set(name, { index, isNumeric });
    return index;
  }

  find(name: string): Column {
    return this.#columns.get(name) ?? this.missing(name);
  }

  has(name: string): boolean {
    return this.#columns.has(name);
  }

  protected missing(name: string): Column {
    throw new SearchError(`Property \`${name}\` not loaded nor in pipeline`);
  }
}

/** The columns that rows start with. */
export class DocumentColumns extends Columns {
  /** The attributes that the search must read from each document. */
  readonly attributes: Attribute[] = [];
  /** How to read each column from a hit. Undefined for computed columns. */
  readonly #sources: (Source | undefined)[] = [];

  constructor(readonly definition: IndexDefinition, vectors: readonly VectorQuery[]) {
    super();
    vectors.forEach(({ distanceName, field }, i) => {
      if (distanceName === null) return;
      const source = ({ distances }: Hit) =>
        Number.isNaN(distances[i]) ? undefined : reportedDistance(distances[i], field);
      this.define(byteText(distanceName), source, true);
    });
  }

  define(name: string, source: Source, isNumeric = false): void {
    this.#sources[this.add(name, isNumeric)] = source;
  }

  load(name: string, as = name): void {
    if (name === as && this.has(name)) return;
    if (name === KEY) return this.define(as, ({ key }) => latin1(key));
    if (name === SCORE) return this.define(as, ({ score }) => score, true);
    const text = decoder.decode(bytesOf(name));
    const at = this.attributes.push(resolveAttribute(this.definition, text)) - 1;
    const isNumeric = fieldByAlias(this.definition, text)?.type === "NUMERIC";
    this.define(
      as,
      ({ values }) => values[at] === null ? undefined : latin1(values[at]),
      isNumeric,
    );
  }

  loadAll(): void {
    this.define(ALL_FIELDS, ({ all }) => all.map((each) => latin1(each)));
  }

  rowOf(hit: Hit): Row {
    return Array.from(this.#sources, (source) => source?.(hit));
  }

  protected override missing(name: string): Column {
    const isField = fieldByAlias(this.definition, decoder.decode(bytesOf(name))) !== undefined;
    if (name !== KEY && name !== SCORE && !this.has(ALL_FIELDS) && !isField) {
      throw new SearchError(`Property \`${name}\` not loaded nor in schema`);
    }
    this.load(name);
    return this.find(name);
  }
}

/** Converts a string to the form that values use: one character per UTF-8 byte. */
export function byteText(text: string): string {
  return latin1(encoder.encode(text));
}

export function bytesOf(text: string): Uint8Array<ArrayBuffer> {
  const bytes = new Uint8Array(text.length);
  for (let i = 0; i < text.length; i++) bytes[i] = text.charCodeAt(i);
  return bytes;
}
