// Parses the paths of RedisJSON. They are rewritten into RFC 9535, which json-p3 parses. Loaded on
// first use.
import {
  jsonpath,
  JSONPathEnvironment,
  JSONPathError,
  type JSONPathQuery,
  TokenKind,
} from "json-p3";
import { BoundedMap } from "../bytes/bounded_map.ts";
import { JSON_PATH_LENGTH_MAX, JSON_PATH_NESTING_MAX, JSON_PATHS_LENGTH_MAX } from "../limits.ts";
import { JsonError, type JsonNode } from "./json_node.ts";
import type { Expression, JsonPath, Selector } from "./json_path.ts";
import { select, type StepCounter } from "./path_selection.ts";
import { matchesPattern } from "./patterns.ts";

const { selectors, expressions } = jsonpath;
const CACHED_MAX = 500;
const CACHED_LENGTH_MAX = 500;
const STRING = /"(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*'/sy;
/** RedisJSON allows far more characters in a name after a dot than the RFC does. */
const NAME = /[^.[\]*]+/y;
const NAME_IN_FILTER = /[^.[\]*\s()=!<>&|,]+/y;
/** The operands of `=~` once they are rewritten: a string, or a query that consists of brackets. */
const OPERAND = `(?:${STRING.source}|[@$](?:\\[(?:${STRING.source}|[^\\]"'])*\\])*)`;
const PATTERN_TEST = new RegExp(`(${OPERAND})(?:\\s*=~\\s*(${OPERAND}))?`, "gs");
const environment = new JSONPathEnvironment();
const paths = new BoundedMap<string, ParsedPath>(CACHED_MAX);

export class ParsedPath {
  /**
   * Whether the path has the legacy syntax, without a leading `$`. Commands then reply with one
   * value instead of an array.
   */
  readonly isLegacy: boolean;

  constructor(readonly source: string, readonly segments: JsonPath) {
    this.isLegacy = isLegacy(source);
  }

  get isRoot(): boolean {
    return this.segments.length === 0;
  }

  /** Returns the matches. `total` counts the steps of all paths of a command. */
  select(root: JsonNode, total?: StepCounter): JsonNode[] {
    return select(root, this.segments, matchesPattern, total);
  }
}

/** Returns a `parsePath()` for one command, which limits the total length of its distinct paths. */
export function createPathParser(): (source: string) => ParsedPath {
  const parsed = new Map<string, ParsedPath>();
  let lengthLeft = JSON_PATHS_LENGTH_MAX;
  return (source) => {
    let path = parsed.get(source);
    if (path !== undefined) return path;
    parsed.set(source, path = parsePath(source));
    if ((lengthLeft -= source.length) >= 0) return path;
    throw new JsonError(
      `ERR the paths are longer than ${JSON_PATHS_LENGTH_MAX} characters in total`,
    );
  };
}

/** Parses a path, or takes it from the cache. Throws a JsonError if it is invalid. */
export function parsePath(source: string): ParsedPath {
  const cached = paths.get(source);
  if (cached !== undefined) return cached;
  if (source.length > JSON_PATH_LENGTH_MAX) {
    throw new JsonError(`ERR the path is longer than ${JSON_PATH_LENGTH_MAX} characters`);
  }
  try {
    const path = new ParsedPath(
      source,
      convertQuery(environment.compile(toStandardJsonPath(source))),
    );
    if (source.length <= CACHED_LENGTH_MAX) paths.set(source, path);
    return path;
  } catch (error) {
    // A long chain of operators overflows the parser's stack.
    if (!(error instanceof JSONPathError || error instanceof RangeError)) throw error;
    const reason = error.message.replace(/ \('.*$/s, "");
    throw new JsonError(`ERR Invalid JSONPath '${source.slice(0, 100)}': ${reason}`);
  }
}

function isLegacy(source: string): boolean {
  return !/^\$(?:$|[.[])/.test(source);
}

function toStandardJsonPath(source: string): string {
  if (source === ".") return "$";
  const text = !isLegacy(source) ? source : /^[.[]/.test(source) ? `$${source}` : `$.${source}`;
  const match = (pattern: RegExp, at: number) => {
    pattern.lastIndex = at;
    return pattern.exec(text)?.[0] ?? null;
  };
  let result = "", depth = 0, isInQuery = false;
  for (let at = 0; at < text.length;) {
    const char = text[at];
    if (char === "." && isInQuery) {
      if (text[++at] === ".") result += text.slice(at - 1, ++at);
      const name = match(depth === 0 ? NAME : NAME_IN_FILTER, at);
      if (name !== null) result += `[${JSON.stringify(name)}]`;
      else if (text[at] === "*") result += "[*]";
      else if (text[at] !== "[") result += ".";
      at += name?.length ?? (text[at] === "*" ? 1 : 0);
      continue;
    }
    const token = (char === '"' || char === "'" ? match(STRING, at) : null) ?? char;
    if (char === "[" || char === "(") depth++;
    else if (char === "]" || char === ")") depth--;
    if (depth > JSON_PATH_NESTING_MAX) {
      throw new JsonError(`ERR the path is nested more than ${JSON_PATH_NESTING_MAX} levels deep`);
    }
    isInQuery = char === "$" || char === "@" || char === "]";
    result += token;
    at += token.length;
  }
  if (!result.includes("=~")) return result;
  // The leading `$` is left out, because it would match the whole path as one operand.
  return "$" + result.slice(1).replace(
    PATTERN_TEST,
    (all, left, right) => right === undefined ? all : `search(${left}, ${right})`,
  );
}

function convertQuery(query: JSONPathQuery): JsonPath {
  return query.segments.map((segment) => ({
    isDeep: segment.token.kind === TokenKind.DDOT,
    selectors: segment.selectors.map(convertSelector),
  }));
}

function convertSelector(selector: jsonpath.JSONPathSelector): Selector {
  if (selector instanceof selectors.NameSelector) return { kind: "name", name: selector.name };
  if (selector instanceof selectors.IndexSelector) return { kind: "index", index: selector.index };
  if (selector instanceof selectors.SliceSelector) {
    const { start = null, stop = null, step = 1 } = selector;
    return { kind: "slice", start, stop, step };
  }
  if (!(selector instanceof selectors.FilterSelector)) return { kind: "all" };
  return { kind: "filter", test: convertExpression(selector.expression) };
}

function convertExpression(node: jsonpath.expressions.FilterExpression): Expression {
  const call = (name: string, ...args: jsonpath.expressions.FilterExpression[]): Expression => (
    { kind: "call", name, args: args.map(convertExpression) }
  );
  if (node instanceof expressions.LogicalExpression) return convertExpression(node.expression);
  if (node instanceof expressions.PrefixExpression) return call(node.operator, node.right);
  if (node instanceof expressions.InfixExpression) {
    return call(node.operator, node.left, node.right);
  }
  if (node instanceof expressions.FunctionExtension) return call(node.name, ...node.args);
  if (node instanceof expressions.FilterQuery) {
    const isAbsolute = node instanceof expressions.RootQuery;
    return { kind: "query", isAbsolute, path: convertQuery(node.path) };
  }
  // Use the token's text, which unlike the parsed number keeps all digits of a 64-bit integer.
  if (node instanceof expressions.NumberLiteral) {
    return { kind: "literal", source: node.token.value };
  }
  return { kind: "literal", source: JSON.stringify("value" in node ? node.value : null) };
}
