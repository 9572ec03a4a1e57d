// Joins the values of a column's leaves into one list, struct or map per row.
//
// Each leaf has at least one entry per row. An entry's repetition level says which list it continues, and its
// definition level how many of the values around it are no nulls. The leaves must agree in what they share.
import { type ValueType, VARIABLE, widthOf } from "../../../table_format/value_type.ts";
import { Cells, VARYING } from "../cells.ts";
import type { Page } from "../column.ts";
import type { LevelPage } from "./chunk_pages.ts";
import type { Shape } from "./column_shape.ts";
import { ListBuilder } from "./list_builder.ts";

const PAGE_BYTES = 49_152;
/** As float32, a list of float64 of this length is the longest value that a server takes. */
const LIST_BYTES_MAX = 2 ** 30;
const NO_LEVELS = new Int32Array(0);
/** The repetition level after a leaf's last entry. */
const END = -1;

/** Returns the pages of a leaf in one row group, with cells of `type`. */
export type LeafPages = (leaf: Shape, type: ValueType) => Iterator<LevelPage>;

/** Yields the rows of one row group, as values of `type`, which must hold those of the shape's type. */
export function* nestedPages(
  shape: Shape,
  type: ValueType,
  open: LeafPages,
  bytesMax: number = LIST_BYTES_MAX,
): Generator<Page> {
  const reader = readerOf(shape, type, { open, bytesMax }) as ContainerReader;
  let cells = new Cells();
  while (reader.leaves[0].repetition !== END) {
    if (reader.read(0, 0)) reader.builder.moveTo(cells);
    else cells.addNull();
    if (cells.length < PAGE_BYTES) continue;
    yield { cells, indexes: null };
    cells = new Cells(VARYING, Math.min(cells.bytes.length, 2 * PAGE_BYTES));
  }
  if (reader.leaves.some((leaf) => leaf.repetition !== END)) throw wrongLevels();
  if (cells.count > 0) yield { cells, indexes: null };
}

interface Source {
  readonly open: LeafPages;
  readonly bytesMax: number;
}

interface ValueReader {
  readonly leaves: readonly LeafReader[];
  /** Appends the next value. Its entries must start at this repetition level, and reach this definition level. */
  addTo(builder: ListBuilder, repetition: number, definition: number): void;
}

function readerOf(shape: Shape, type: ValueType, source: Source): ValueReader {
  const { parts, type: { name } } = shape;
  if (parts.length === 0) return new LeafReader(source.open(shape, type), name === "null");
  if (name === "struct") return new StructReader(shape, type, source);
  if (name === "map") return new MapReader(shape, type, source);
  return new ListReader(shape, parts[0], type, source);
}

function wrongLevels(): Error {
  return new Error("its levels do not describe its lists and structs");
}

/** An update's file may allow nulls where the served type does not. */
function forbiddenNull(): Error {
  return new Error("it has a null in a place where the table's type allows none");
}

class LeafReader implements ValueReader {
  readonly leaves: readonly LeafReader[] = [this];
  #page: LevelPage = {
    cells: new Cells(),
    indexes: null,
    definitionLevels: NO_LEVELS,
    repetitionLevels: NO_LEVELS,
  };
  #at: number = 0;

  constructor(readonly pages: Iterator<LevelPage>, readonly hasOnlyNulls: boolean) {}

  /** The level of the next entry, or END. */
  get repetition(): number {
    if (this.#at === this.#page.repetitionLevels.length) {
      const next = this.pages.next();
      if (next.done) return END;
      this.#page = next.value;
      this.#at = 0;
    }
    return this.#page.repetitionLevels[this.#at];
  }

  /** Returns the definition level of the next entry, which must have this repetition level. */
  definitionAt(repetition: number): number {
    if (this.repetition !== repetition) throw wrongLevels();
    return this.#page.definitionLevels[this.#at];
  }

  /** Passes the entry that stands for a null or an empty list around this leaf. */
  skip(repetition: number, definition: number): void {
    if (this.definitionAt(repetition) !== definition) throw wrongLevels();
    this.#at++;
  }

  addTo(builder: ListBuilder, repetition: number, definition: number): void {
    this.addRun(builder, repetition, definition, END);
  }

  /** Like `addTo()`, and also appends the page's following entries that have the repetition level `next`. */
  addRun(builder: ListBuilder, repetition: number, definition: number, next: number): void {
    if (this.definitionAt(repetition) < definition) throw wrongLevels();
    const { repetitionLevels, definitionLevels } = this.#page;
    const start = this.#at;
    let end = start + 1;
    for (; end < repetitionLevels.length && repetitionLevels[end] === next; end++) {
      if (definitionLevels[end] < definition) throw wrongLevels();
    }
    this.#at = end;
    if (this.hasOnlyNulls) builder.addNulls(end - start);
    else builder.add(this.#page, start, end);
  }
}

abstract class ContainerReader implements ValueReader {
  abstract readonly leaves: readonly LeafReader[];
  readonly builder: ListBuilder;

  /** `width` is that of the values in its builder. */
  constructor(readonly shape: Shape, width: number, { bytesMax }: Source) {
    this.builder = new ListBuilder(width, bytesMax);
  }

  addTo(builder: ListBuilder, repetition: number, definition: number): void {
    if (this.read(repetition, definition)) builder.addList(this.builder);
    else builder.addNulls(1);
  }

  /** Reads the next value into `builder`. Returns false for a null. */
  read(repetition: number, definitionMin: number): boolean {
    const definition = this.leaves[0].definitionAt(repetition);
    if (definition < definitionMin) throw wrongLevels();
    if (definition >= this.shape.definition) this.readParts(repetition, definition);
    else this.skip(repetition, definition);
    return definition >= this.shape.definition;
  }

  /** The levels are those of the first entry. */
  protected abstract readParts(repetition: number, definition: number): void;

  protected skip(repetition: number, definition: number): void {
    for (const leaf of this.leaves) leaf.skip(repetition, definition);
  }
}

class ListReader extends ContainerReader {
  readonly leaves: readonly LeafReader[];
  readonly #element: ValueReader;

  constructor(shape: Shape, element: Shape, readonly type: ValueType, source: Source) {
    super(shape, widthOf(type.element!), source);
    this.#element = readerOf(element, type.element!, source);
    this.leaves = this.#element.leaves;
  }

  protected readParts(repetition: number, definition: number): void {
    const { builder, shape, type: { size } } = this;
    const element = this.#element;
    const next = shape.repetition;
    const elementLevel = shape.definition + 1;
    if (definition < elementLevel) this.skip(repetition, definition);
    else {
      do {
        if (element instanceof LeafReader) element.addRun(builder, repetition, elementLevel, next);
        else element.addTo(builder, repetition, elementLevel);
        repetition = next;
      } while (this.leaves[0].repetition === next);
    }
    if (this.type.element!.isRequired && builder.hasNulls) throw forbiddenNull();
    if (size !== undefined && builder.count !== size) {
      throw new Error(`a list does not have the ${size} elements of its type`);
    }
  }
}

class StructReader extends ContainerReader {
  readonly leaves: readonly LeafReader[];
  /** The reader is null for a field that only other files have. */
  readonly #fields: readonly {
    readonly reader: ValueReader | null;
    readonly width: number;
    readonly isRequired: boolean;
  }[];

  constructor(shape: Shape, { fields }: ValueType, source: Source) {
    super(shape, VARIABLE, source);
    const parts = new Map(shape.type.fields!.map(({ name }, i) => [name, shape.parts[i]]));
    this.#fields = fields!.map(({ name, type }) => ({
      reader: parts.has(name) ? readerOf(parts.get(name)!, type, source) : null,
      width: widthOf(type),
      isRequired: type.isRequired === true,
    }));
    this.leaves = this.#fields.flatMap(({ reader }) => reader?.leaves ?? []);
  }

  protected readParts(repetition: number): void {
    const { builder } = this;
    for (const { reader, width, isRequired } of this.#fields) {
      builder.valueWidth = width;
      if (reader === null) builder.addNulls(1);
      else reader.addTo(builder, repetition, this.shape.definition);
      if (isRequired && builder.endsWithNull) throw forbiddenNull();
    }
  }
}

class MapReader extends ContainerReader {
  readonly leaves: readonly LeafReader[];
  readonly #lists: readonly ListReader[];

  constructor(shape: Shape, { fields }: ValueType, source: Source) {
    super(shape, VARIABLE, source);
    this.#lists = fields!.map(({ type: element }, i) =>
      new ListReader(shape, shape.parts[i], { name: "list", element }, source)
    );
    this.leaves = this.#lists.flatMap(({ leaves }) => leaves);
  }

  protected readParts(repetition: number): void {
    const [keys, values] = this.#lists;
    for (const list of this.#lists) list.read(repetition, this.shape.definition);
    if (keys.builder.count !== values.builder.count) throw wrongLevels();
    if (keys.builder.hasNulls) throw new Error("a map has a null as a key");
    for (const { builder } of this.#lists) this.builder.addList(builder);
  }
}
