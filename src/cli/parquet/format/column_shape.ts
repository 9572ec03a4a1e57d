// Finds the lists, maps and structs of a column in Parquet's schema, by the format's rules for old files too.
import type { SchemaTree } from "hyparquet";
import { getMaxDefinitionLevel, getMaxRepetitionLevel } from "hyparquet/src/schema.js";
import { isNested, LEVELS_MAX, withParts } from "../../../table_format/value_type.ts";
import { type ColumnType, unsupported } from "../column.ts";
import type { LegacyCalendar } from "./spark_calendar.ts";
import { annotationOf, type LeafType, leafTypeOf } from "./value_types.ts";

/** A value, and where its parts are stored. */
export interface Shape {
  readonly type: ColumnType;
  /** The definition level from which it is no null. From the next on, a list or a map is not empty. */
  readonly definition: number;
  /** For a list or a map: the repetition level of the elements after its first. */
  readonly repetition: number;
  readonly parts: readonly Shape[];
  /** The nodes from the schema's root to it. */
  readonly path: SchemaTree[];
  readonly decode?: LeafType["decode"];
}

class Refusal extends Error {}

/** `declared` is the column's type in the writer's own schema. */
export function columnShape(
  path: SchemaTree[],
  declared: ColumnType | undefined,
  calendar: LegacyCalendar,
): Shape {
  try {
    const shape = new ShapeFinder(calendar).fieldAt(path, declared, 0);
    const { isRequired: _, ...type } = shape.type;
    return { ...shape, type: type.element && !isNested(type) ? plainList(type) : type };
  } catch (error) {
    if (!(error instanceof Refusal)) throw error;
    return { type: unsupported(error.message), definition: 0, repetition: 0, parts: [], path };
  }
}

/** A table measures the length of these lists, and any of their elements may be null. */
function plainList({ size: _size, ...list }: ColumnType): ColumnType {
  const { isRequired: _, ...element } = list.element!;
  return { ...list, element };
}

/** Each method takes the path to a node, its declared type, and the number of values around it. */
class ShapeFinder {
  constructor(readonly calendar: LegacyCalendar) {}

  /** A repeated field without an annotation around it is a list that is never null. */
  fieldAt(path: SchemaTree[], declared: ColumnType | undefined, level: number): Shape {
    if (!isRepeated(path.at(-1)!)) return this.#valueAt(path, declared, level);
    const element = this.#valueAt(path, declared?.element, level + 1);
    return required(container(listType(declared), path, [element]));
  }

  #valueAt(path: SchemaTree[], declared: ColumnType | undefined, level: number): Shape {
    if (level > LEVELS_MAX) throw new Refusal(`nested in over ${LEVELS_MAX} levels`);
    const { element, children } = path.at(-1)!;
    const annotation = annotationOf(element);
    const shape = children.length === 0
      ? this.#leafAt(path, declared)
      : annotation === undefined
      ? this.#structAt(path, declared, level)
      : this.#collectionAt(path, annotation, declared, level);
    return element.repetition_type === "OPTIONAL" ? shape : required(shape);
  }

  #leafAt(path: SchemaTree[], declared?: ColumnType): Shape {
    const leaf = leafTypeOf(path.at(-1)!.element, declared, this.calendar);
    if (leaf.type.unsupported !== undefined) throw new Refusal(leaf.type.unsupported);
    return { ...leaf, definition: getMaxDefinitionLevel(path), repetition: 0, parts: [], path };
  }

  #structAt(path: SchemaTree[], declared: ColumnType | undefined, level: number): Shape {
    const { children } = path.at(-1)!;
    const types = new Map(declared?.fields?.map(({ name, type }) => [name, type]));
    const names = children.map(({ element }) => element.name);
    if (new Set(names).size < names.length) throw new Refusal("struct with a repeated name");
    const parts = children
      .map((child, i) => this.fieldAt([...path, child], types.get(names[i]), level + 1));
    const fields = parts.map(({ type }, i) => ({ name: names[i], type }));
    const definition = getMaxDefinitionLevel(path);
    return { type: { name: "struct", fields }, definition, repetition: 0, parts, path };
  }

  #collectionAt(
    path: SchemaTree[],
    annotation: string,
    declared: ColumnType | undefined,
    level: number,
  ): Shape {
    const { element: { name }, children: [repeated, ...others] } = path.at(-1)!;
    const inner = [...path, repeated];
    const partAt = (index: number, type?: ColumnType): Shape =>
      this.fieldAt([...inner, repeated.children[index]], type, level + 1);
    const isMap = annotation === "MAP" || annotation === "MAP_KEY_VALUE";
    const partCount = repeated.children.length;
    const isKnown = annotation === "LIST" || isMap && (partCount === 1 || partCount === 2);
    if (!isKnown || others.length > 0 || !isRepeated(repeated)) {
      throw new Refusal(`${annotation} on a group`);
    }
    if (isMap && partCount === 2) {
      const [key, value] = [0, 1].map((i) => partAt(i, declared?.fields?.[i]?.type));
      const fields = [{ name: "key", type: key.type }, { name: "value", type: value.type }];
      return container({ name: "map", fields }, inner, [required(key), value]);
    }
    const isElement = !isMap && (partCount !== 1 || isRepeated(repeated.children[0]) ||
      ["array", `${name}_tuple`].includes(repeated.element.name));
    const element = isElement
      ? this.#valueAt(inner, declared?.element, level + 1)
      : partAt(0, declared?.element);
    return container(listType(declared), inner, [element]);
  }
}

function isRepeated({ element }: SchemaTree): boolean {
  return element.repetition_type === "REPEATED";
}

function required(shape: Shape): Shape {
  const { type } = shape;
  return type.name === "null" ? shape : { ...shape, type: { ...type, isRequired: true } };
}

function listType(declared?: ColumnType): ColumnType {
  return { ...declared?.name === "list" && declared, name: "list", element: { name: "null" } };
}

/** `path` ends with the repeated node. */
function container(type: ColumnType, path: SchemaTree[], parts: readonly Shape[]): Shape {
  return {
    type: withParts(type, parts.map((part) => part.type)),
    definition: getMaxDefinitionLevel(path) - 1,
    repetition: getMaxRepetitionLevel(path),
    parts,
    path,
  };
}
