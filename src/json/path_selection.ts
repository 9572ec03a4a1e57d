// Evaluates a JSONPath against a JSON text, with the semantics of RFC 9535. Paths are data and never run as code.
import { JSON_PATH_MATCHES_MAX, JSON_PATH_STEPS_MAX } from "../limits.ts";
import { JsonError, JsonNode } from "./json_node.ts";
import type { Expression, JsonPath, Selector, Slice } from "./json_path.ts";

/** A regular expression that matches in linear time. Its `cost` is the size of its program. */
export interface LinearPattern {
  readonly cost: number;
  test(text: string, isAnchored: boolean): boolean;
}

/** Returns null for an invalid pattern. */
export type PatternCompiler = (source: string) => LinearPattern | null;

/** Null is "nothing": the value of a query without a match. */
type Operand = JsonNode | number | null;

/** Skipping this many bytes takes about as long as visiting one node. */
const BYTES_PER_STEP = 32;
const encoder = new TextEncoder();
const literals = new WeakMap<Expression, JsonNode>();

/** The matches in document order. Throws a JsonError if the path takes too long or matches too much. */
export function select(root: JsonNode, path: JsonPath, compile?: PatternCompiler): JsonNode[] {
  return path.length === 0 ? [root] : new Selection(root, compile).select(root, path);
}

/** Deep equality. Numbers are compared by value, and with `isStrict` 1 also differs from 1.0. */
export function isEqual(a: JsonNode, b: JsonNode, isStrict = false): boolean {
  if (a.isNumber && b.isNumber) {
    return order(a, b) === 0 && (!isStrict || a.type === b.type);
  }
  if (a.text[a.start] !== b.text[b.start]) return false;
  if (a.isString) return a.string === b.string;
  const left = a.children(), right = b.children();
  if (left.length !== right.length) return false;
  if (!a.isObject) return left.every((each, i) => isEqual(each, right[i], isStrict));
  const byName = new Map(right.map((each) => [each.name, each]));
  return left.every((each) => {
    const other = byName.get(each.name);
    return other !== undefined && isEqual(each, other, isStrict);
  });
}

class Selection {
  #steps = 0;

  constructor(readonly root: JsonNode, readonly compile: PatternCompiler | undefined) {}

  select(from: JsonNode, path: JsonPath): JsonNode[] {
    let nodes = [from];
    for (const { isDeep, selectors } of path) {
      const found: JsonNode[] = [];
      const visit = (node: JsonNode): void => {
        if (!node.isObject && !node.isArray) return;
        for (const selector of selectors) this.#apply(selector, node, found);
        if (found.length > JSON_PATH_MATCHES_MAX) {
          throw new JsonError(`ERR the path matches more than ${JSON_PATH_MATCHES_MAX} values`);
        }
        if (isDeep) this.#children(node).forEach(visit);
      };
      nodes.forEach(visit);
      nodes = found;
    }
    return nodes;
  }

  #apply(selector: Selector, node: JsonNode, found: JsonNode[]): void {
    if (selector.kind === "name" || selector.kind === "index") {
      const isName = selector.kind === "name";
      if (isName !== node.isObject) return;
      const child = isName ? node.member(selector.name) : node.element(selector.index);
      const isFromEnd = !isName && selector.index < 0;
      this.#spend(1, (child === null || isFromEnd ? node.end : child.start) - node.start);
      if (child !== null) found.push(child);
    } else if (selector.kind === "slice") {
      if (node.isArray) slice(this.#children(node), selector, found);
    } else {
      for (const child of this.#children(node)) {
        if (selector.kind === "all" || this.#test(selector.test, child)) found.push(child);
      }
    }
  }

  #children(node: JsonNode): JsonNode[] {
    // Counted first, because the nodes of a huge array would exhaust the heap.
    this.#spend(node.length, (node.end - node.start) * 2);
    return node.children();
  }

  #spend(steps: number, bytes: number): void {
    this.#steps += steps + bytes / BYTES_PER_STEP;
    if (this.#steps <= JSON_PATH_STEPS_MAX) return;
    throw new JsonError(`ERR the path takes more than ${JSON_PATH_STEPS_MAX} steps to evaluate`);
  }

  #test(expression: Expression, node: JsonNode): boolean {
    this.#spend(1, 0);
    if (expression.kind !== "call") return this.#nodes(expression, node).length > 0;
    const { name, args: [first, second] } = expression;
    if (name === "!") return !this.#test(first, node);
    if (name === "&&") return this.#test(first, node) && this.#test(second, node);
    if (name === "||") return this.#test(first, node) || this.#test(second, node);
    const a = this.#operand(first, node), b = this.#operand(second, node);
    if (name === "match" || name === "search") return this.#matches(a, b, name === "match");
    if (name === "<" || name === ">") return order(a, b) === (name === "<" ? -1 : 1);
    const isSame = a instanceof JsonNode && b instanceof JsonNode
      ? isEqual(a, b)
      : a === b || order(a, b) === 0;
    if (name === "==" || name === "!=") return isSame === (name === "==");
    return isSame || order(a, b) === (name === "<=" ? -1 : 1);
  }

  #matches(text: Operand, source: Operand, isAnchored: boolean): boolean {
    if (!isText(text) || !isText(source)) return false;
    const pattern = this.compile?.(source.string) ?? null;
    if (pattern === null) return false;
    this.#spend(pattern.cost * (text.end - text.start + 1) / 4, 0);
    return pattern.test(text.string, isAnchored);
  }

  #nodes(expression: Expression, node: JsonNode): JsonNode[] {
    if (expression.kind !== "query") return [];
    return this.select(expression.isAbsolute ? this.root : node, expression.path);
  }

  #operand(expression: Expression, node: JsonNode): Operand {
    if (expression.kind === "literal") {
      let literal = literals.get(expression);
      literal ??= JsonNode.root(encoder.encode(expression.source));
      literals.set(expression, literal);
      return literal;
    }
    if (expression.kind === "query") {
      const nodes = this.#nodes(expression, node);
      if (nodes.length !== 1) return null;
      const [value] = nodes, bytes = value.end - value.start;
      // Comparing containers visits their nodes.
      this.#spend(value.isArray || value.isObject ? bytes / 2 : 2, bytes);
      return value;
    }
    const [argument] = expression.args;
    if (expression.name === "count") return this.#nodes(argument, node).length;
    const value = this.#operand(argument, node);
    if (expression.name === "value") return value;
    if (!(value instanceof JsonNode)) return null;
    if (value.isString) return [...value.string].length;
    return value.isArray || value.isObject ? value.length : null;
  }
}

function isText(operand: Operand): operand is JsonNode {
  return operand instanceof JsonNode && operand.isString;
}

/** −1, 0 or 1 for two numbers or two strings. Otherwise NaN. */
function order(a: Operand, b: Operand): number {
  const left = comparable(a), right = comparable(b);
  if (left === null || right === null) return NaN;
  if ((typeof left === "string") !== (typeof right === "string")) return NaN;
  return left < right ? -1 : left > right ? 1 : 0;
}

function comparable(operand: Operand): string | number | bigint | null {
  if (!(operand instanceof JsonNode)) return operand;
  return operand.isString ? operand.string : operand.isNumber ? operand.exactNumber : null;
}

function slice(elements: JsonNode[], { start, stop, step }: Slice, found: JsonNode[]): void {
  const { length } = elements, low = step > 0 ? 0 : -1, high = length + low;
  const bound = (index: number) =>
    Math.max(low, Math.min(high, index < 0 ? index + length : index));
  const from = start === null ? (step > 0 ? low : high) : bound(start);
  const to = stop === null ? (step > 0 ? high : low) : bound(stop);
  for (let i = from; (to - i) * step > 0; i += step) found.push(elements[i]);
}
