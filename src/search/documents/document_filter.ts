// The FILTER option of FT.CREATE: an expression that decides which keys are indexed.
import { latin1 } from "../../bytes/latin1.ts";
import { parseExpression, type Term } from "../aggregate/expression.ts";
import { bytesOf, byteText, isTrue, type Value } from "../aggregate/value.ts";
import { type Attribute, fieldByAlias, type IndexDefinition, SearchError } from "../definition.ts";
import type { DocumentSource } from "./document_source.ts";

/** Lower than for a query, because the filter runs for each write while its shard is locked. */
const VALUES_MAX = 1000;

const decoder = new TextDecoder();

export class DocumentFilter {
  readonly #term: Term;
  /** The attribute behind each of the expression's columns. Null stands for the key's name. */
  readonly #attributes: (Attribute | null)[] = [];

  /** Throws a SearchError if the expression is invalid. */
  constructor(expression: string, definition: IndexDefinition) {
    const indexes = new Map<string, number>();
    this.#term = parseExpression(byteText(expression), (bytes) => {
      const name = decoder.decode(bytesOf(bytes)), field = fieldByAlias(definition, name);
      if (field === undefined && name !== "__key" && definition.isJson) {
        throw new SearchError(`Property \`${name}\` not loaded nor in schema`);
      }
      if (!indexes.has(name)) {
        indexes.set(name, this.#attributes.push(name === "__key" ? null : field ?? { name }) - 1);
      }
      return { index: indexes.get(name)!, isNumeric: field?.type === "NUMERIC" };
    }, { countMax: VALUES_MAX, count: 0 });
  }

  accepts(key: Uint8Array, source: DocumentSource): boolean {
    const row = this.#attributes.map((attribute): Value => {
      const bytes = attribute === null ? key : source.firstValue(attribute);
      return bytes && latin1(bytes);
    });
    return isTrue(this.#term(row));
  }
}
