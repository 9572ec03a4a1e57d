// A parsed JSONPath. Search index definitions store it as JSON, so its shape is part of the file
// format.

export type JsonPath = readonly Segment[];

export interface Segment {
  /** `..`: the selectors apply to the node and all its descendants. */
  readonly isDeep: boolean;
  readonly selectors: readonly Selector[];
}

export type Selector =
  | { readonly kind: "name"; readonly name: string }
  | { readonly kind: "index"; readonly index: number }
  | { readonly kind: "all" }
  | Slice
  | { readonly kind: "filter"; readonly test: Expression };

export interface Slice {
  readonly kind: "slice";
  readonly start: number | null;
  readonly stop: number | null;
  readonly step: number;
}

export type Expression =
  /** A JSON text. */
  | { readonly kind: "literal"; readonly source: string }
  | { readonly kind: "query"; readonly isAbsolute: boolean; readonly path: JsonPath }
  /** An operator such as `==`, `&&` or `!`, or a function such as `length`. */
  | { readonly kind: "call"; readonly name: string; readonly args: readonly Expression[] };
