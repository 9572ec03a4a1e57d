// The parser for FILTER and APPLY expressions. It compiles them into functions of a row.
//
//   or       and { || and }
//   and      not { && not }
//   not      ! not · sum [== != < <= > >= sum]
//   sum      product { + - product }
//   product  power { * / % power }
//   power    value [^ power]
//   value    number · text · @name · NULL · function(or, ...) · (or) · -value
//   text     '...' or "...", in which a backslash escapes the next character
import { SearchError } from "../definition.ts";
import { QUERY_CHARACTERS_MAX, SyntaxCursor, unescaped } from "../query/syntax_cursor.ts";
import { FUNCTIONS } from "./functions.ts";
import { compareValues, isTrue, numberIn, orNull, type Row, type Value } from "./value.ts";

/** A compiled expression. */
export type Term = (row: Row) => Value;

/** Resolves `@name` to a column. Throws if there is none. */
export type Lookup = (name: string) => { readonly index: number; readonly isNumeric: boolean };

const NESTING_MAX = 100;
/** The most operands in one expression. RedisVL's SemanticRouter needs five for each route. */
const VALUES_MAX = 10_000;
/** The most arithmetic operators in one expression. Each can add a level of nested closures. */
const OPERATORS_MAX = 1000;
const SUMS: Readonly<Record<string, (a: number, b: number) => number>> = {
  "+": (a, b) => a + b,
  "-": (a, b) => a - b,
};
const PRODUCTS: typeof SUMS = { "*": (a, b) => a * b, "/": (a, b) => a / b, "%": (a, b) => a % b };
const POWERS: typeof SUMS = { "^": (a, b) => a ** b };
const COMPARISONS: Readonly<Record<string, (order: number) => boolean>> = {
  "==": (order) => order === 0,
  "!=": (order) => order !== 0,
  "<=": (order) => order <= 0,
  ">=": (order) => order >= 0,
  "<": (order) => order < 0,
  ">": (order) => order > 0,
};

/** A limit on the operands of all expressions of one command. */
export interface ValueQuota {
  readonly countMax: number;
  count: number;
}

/** Compiles an expression. Throws a SearchError if it is invalid. */
export function parseExpression(
  text: string,
  lookup: Lookup,
  quota: ValueQuota = { countMax: VALUES_MAX, count: 0 },
): Term {
  return new ExpressionParser(text, lookup, quota).read();
}

class ExpressionParser extends SyntaxCursor {
  #depth = 0;
  #values = 0;
  #operators = 0;

  constructor(text: string, readonly lookup: Lookup, readonly quota: ValueQuota) {
    super(text);
  }

  read(): Term {
    if (this.text.length > QUERY_CHARACTERS_MAX) {
      throw new SearchError(
        `ERR an expression has more than ${QUERY_CHARACTERS_MAX} characters`,
      );
    }
    const term = this.#or();
    return this.next() === "" ? term : this.failHere();
  }

  #or(): Term {
    if (++this.#depth > NESTING_MAX) {
      throw new SearchError(`ERR an expression has more than ${NESTING_MAX} levels`);
    }
    const terms = [this.#and()];
    while (this.accept("||")) terms.push(this.#and());
    this.#depth--;
    return logical(terms, true);
  }

  #and(): Term {
    const terms = [this.#not()];
    while (this.accept("&&")) terms.push(this.#not());
    return logical(terms, false);
  }

  #not(): Term {
    let count = 0;
    while (this.accept("!")) count++;
    const term = this.#comparison();
    if (count === 0) return term;
    return (row) => isTrue(term(row)) === (count % 2 === 0) ? 1 : 0;
  }

  #comparison(): Term {
    const left = this.#sum(), sign = this.acceptOneOf(Object.keys(COMPARISONS));
    if (sign === null) return left;
    const right = this.#sum(), holds = COMPARISONS[sign];
    return (row) => {
      const a = left(row), b = right(row);
      // NULL equals only NULL, and is neither less nor greater than any value.
      const result = a !== null && b !== null
        ? holds(compareValues(a, b))
        : a === b
        ? sign === "=="
        : sign === "!=";
      return result ? 1 : 0;
    };
  }

  #sum(): Term {
    return this.#chain(SUMS, () => this.#chain(PRODUCTS, () => this.#power()));
  }

  #chain(signs: typeof SUMS, next: () => Term): Term {
    let term = next();
    for (let sign = this.acceptOneOf(Object.keys(signs)); sign !== null;) {
      term = this.#arithmetic(signs[sign], term, next);
      sign = this.acceptOneOf(Object.keys(signs));
    }
    return term;
  }

  #power(): Term {
    const base = this.#value();
    return !this.accept("^") ? base : this.#arithmetic(POWERS["^"], base, () => this.#power());
  }

  #arithmetic(compute: (a: number, b: number) => number, left: Term, readRight: () => Term): Term {
    this.#operators++;
    if (this.#operators > OPERATORS_MAX) {
      throw new SearchError(
        `ERR an expression has more than ${OPERATORS_MAX} arithmetic operators`,
      );
    }
    return arithmetic(compute, left, readRight());
  }

  #value(): Term {
    if (++this.#values > VALUES_MAX) {
      throw new SearchError(`ERR an expression has more than ${VALUES_MAX} values`);
    }
    this.quota.count++;
    if (this.quota.count > this.quota.countMax) {
      throw new SearchError(
        `ERR the command's expressions have more than ${this.quota.countMax} values`,
      );
    }
    if (this.accept("(")) {
      const term = this.#or();
      this.expect(")");
      return term;
    }
    if (this.accept("-")) return this.#arithmetic(SUMS["-"], () => 0, () => this.#power());
    if (this.accept("@")) {
      const { index, isNumeric } = this.lookup(this.#name());
      if (!isNumeric) return (row) => row[index] ?? null;
      return (row) => orNull(numberIn(row[index]));
    }
    const number = this.match(/(?:\d+(?:\.\d*)?|\.\d+)(?:e[+-]?\d+)?/iy);
    if (number !== null) return () => Number(number);
    const text = this.match(/'(?:\\.|[^'\\])*'|"(?:\\.|[^"\\])*"/sy);
    if (text !== null) {
      const plain = unescaped(text.slice(1, -1));
      return () => plain;
    }
    const name = this.match(/[a-z_]\w*/iy);
    if (name === null) return this.failHere();
    return name === "NULL" ? () => null : this.#call(name);
  }

  #call(name: string): Term {
    if (this.next() !== "(") {
      this.fail(`Syntax error at offset ${this.at}: Unknown symbol '${name}'`);
    }
    const called = Object.hasOwn(FUNCTIONS, name.toLowerCase()) && FUNCTIONS[name.toLowerCase()];
    if (!called) throw new SearchError(`ERR Unknown function name '${name}'`);
    const terms: Term[] = [], { least, most, call } = called;
    this.expect("(");
    if (!this.accept(")")) {
      do terms.push(this.#or()); while (this.accept(","));
      this.expect(")");
    }
    if (terms.length < least || terms.length > most) {
      const count = least === most ? `${least}` : `${least} to ${most}`;
      throw new SearchError(
        `ERR Function '${name}' expects ${count} arguments, but got ${terms.length}`,
      );
    }
    return (row) => call(...terms.map((term) => term(row)));
  }

  /** Reads the name after `@`. A backslash escapes the next character. */
  #name(): string {
    const name = this.match(/(?:\\.|[\w.\x80-\xff])+/sy);
    return name === null ? this.failHere() : unescaped(name);
  }

  protected override fail(what: string): never {
    throw new SearchError(`ERR in the expression: ${what}`);
  }
}

/** Compiles a chain of `||` or of `&&`. It is a loop, so that a long chain needs no stack. */
function logical(terms: readonly Term[], isOr: boolean): Term {
  if (terms.length === 1) return terms[0];
  return (row) => {
    for (const term of terms) if (isTrue(term(row)) === isOr) return isOr ? 1 : 0;
    return isOr ? 0 : 1;
  };
}

/** Compiles a binary operation. Its result is null if either operand is not a number. */
function arithmetic(compute: (a: number, b: number) => number, left: Term, right: Term): Term {
  return (row) => orNull(compute(numberIn(left(row)), numberIn(right(row))));
}
