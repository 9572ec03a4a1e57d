// Evaluates a JSONPath against a JSON text, with the semantics of RFC 9535. Paths are data and
// never run as code.
import { JSON_PATH_MATCHES_MAX, JSON_PATH_STEPS_MAX } from "../limits.ts";
import { JsonError, JsonNode } from "./json_node.ts";
import type { Expression, JsonPath, Selector, Slice } from "./json_path.ts";
import { MemberIndex } from "./member_index.ts";

/**
 * Tests a regular expression in linear time, and counts the work. An invalid pattern matches
 * nothing.
 */
export type PatternMatcher = (
  source: string,
  text: string,
  isAnchored: boolean,
  steps: StepCounter,
) => boolean;

/** An operand in a filter. Null is the RFC's "Nothing", the value of a query without a match. */
type Operand = JsonNode | number | null;

/** Skipping this many bytes takes about as long as visiting one node. */
const BYTES_PER_STEP = 32;
const encoder = new TextEncoder();
const literals = new WeakMap<Expression, JsonNode>();

/** Limits the work of a path, or of all paths of a command. */
export class StepCounter {
  #steps = 0;

  /** Steps that are counted here are also added to `total`, if it is given. */
  constructor(readonly stepsMax: number, readonly total?: StepCounter) {}

  /**
   * Counts `steps`, and `bytes` that were skipped or copied. Throws a JsonError beyond the limit.
   */
  spend(steps: number, bytes: number): void {
    this.total?.spend(steps, bytes);
    this.#steps += steps + bytes / BYTES_PER_STEP;
    if (this.#steps <= this.stepsMax) return;
    throw new JsonError(`ERR the path takes more than ${this.stepsMax} steps to evaluate`);
  }
}

/**
 * The matches in document order. Throws a JsonError if the path takes too long or matches too much.
 */
export function select(
  root: JsonNode,
  path: JsonPath,
  matcher?: PatternMatcher,
  total?: StepCounter,
): JsonNode[] {
  if (path.length === 0) return [root];
  const steps = new StepCounter(JSON_PATH_STEPS_MAX, total);
  return new Selection(root, matcher, steps).select(root, path);
}

/** Deep equality. Numbers are compared by value, and with `isStrict` 1 also differs from 1.0. */
export function isEqual(a: JsonNode, b: JsonNode, isStrict = false): boolean {
  if (a.isNumber && b.isNumber) {
    return order(a, b) === 0 && (!isStrict || a.type === b.type);
  }
  if (a.text[a.start] !== b.text[b.start]) return false;
  if (a.isString) return a.string === b.string;
  if (a.isObject && a.length !== b.length) return false;
  const members = a.isObject ? new MemberIndex(b) : null;
  let left = a.firstChild, right = b.firstChild;
  for (; left !== null && right !== null; left = left.nextSibling, right = right.nextSibling) {
    const other = members === null ? right : members.find(left);
    if (other === null || !isEqual(left, other, isStrict)) return false;
  }
  return left === null && right === null;
}

class Selection {
  constructor(
    readonly root: JsonNode,
    readonly matcher: PatternMatcher | undefined,
    readonly steps: StepCounter,
  ) {}

  select(from: JsonNode, path: JsonPath): JsonNode[] {
    let nodes = [from];
    for (const { isDeep, selectors } of path) {
      const found: JsonNode[] = [];
      const visit = (node: JsonNode): void => {
        if (!node.isObject && !node.isArray) return;
        for (const selector of selectors) this.#apply(selector, node, found);
        if (!isDeep) return;
        for (let child = this.#enter(node); child !== null; child = child.nextSibling) visit(child);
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
      this.steps.spend(1, (child === null || isFromEnd ? node.end : child.start) - node.start);
      if (child !== null) addMatch(found, child);
    } else if (selector.kind === "slice") {
      if (node.isArray) slice(this.#enter(node), node.length, selector, found);
    } else {
      for (let child = this.#enter(node); child !== null; child = child.nextSibling) {
        if (selector.kind === "all" || this.#test(selector.test, child)) addMatch(found, child);
      }
    }
  }

  /** Charges the steps for visiting all children of a node, and returns its first child. */
  #enter(node: JsonNode): JsonNode | null {
    this.steps.spend(node.length, (node.end - node.start) * 2);
    return node.firstChild;
  }

  #test(expression: Expression, node: JsonNode): boolean {
    this.steps.spend(1, 0);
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
    return this.matcher?.(source.string, text.string, isAnchored, this.steps) ?? false;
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
      this.steps.spend(value.isArray || value.isObject ? bytes / 2 : 2, bytes);
      return value;
    }
    const [argument] = expression.args;
    if (expression.name === "count") return this.#nodes(argument, node).length;
    const value = this.#operand(argument, node);
    if (expression.name === "value") return value;
    if (!(value instanceof JsonNode)) return null;
    if (value.isString) return codePointCount(value.string);
    return value.isArray || value.isObject ? value.length : null;
  }
}

function addMatch(found: JsonNode[], node: JsonNode): void {
  if (found.push(node) <= JSON_PATH_MATCHES_MAX) return;
  throw new JsonError(`ERR the path matches more than ${JSON_PATH_MATCHES_MAX} values`);
}

function codePointCount(text: string): number {
  let count = 0;
  for (let at = 0; at < text.length; at += text.codePointAt(at)! > 0xffff ? 2 : 1) count++;
  return count;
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

function slice(
  first: JsonNode | null,
  length: number,
  { start, stop, step }: Slice,
  found: JsonNode[],
): void {
  const low = step > 0 ? 0 : -1, high = length + low;
  const bound = (index: number) =>
    Math.max(low, Math.min(high, index < 0 ? index + length : index));
  const from = start === null ? (step > 0 ? low : high) : bound(start);
  const to = stop === null ? (step > 0 ? high : low) : bound(stop);
  const last = step > 0 ? to - 1 : from, before = found.length;
  for (let i = 0, node = first; i <= last && node !== null; i++, node = node.nextSibling) {
    const isInRange = (i - from) * step >= 0 && (to - i) * step > 0;
    if (isInRange && (i - from) % step === 0) addMatch(found, node);
  }
  if (step < 0) { for (const node of found.splice(before).reverse()) found.push(node); }
}
