// The commands that create a search index again from its definition, for backups.
import type { IndexDefinition, IndexField } from "./definition.ts";

/** Returns FT.CREATE, with the fields that FT.ALTER has added, and a command for each alias. */
export function commandsOf(name: string, definition: IndexDefinition): string[][] {
  const { isJson, prefixes, stopwords, language, score, scoreField, filter } = definition;
  const create = [
    ...["FT.CREATE", name, "ON", isJson ? "JSON" : "HASH"],
    ...prefixes.length === 0 ? [] : counted("PREFIX", prefixes),
    ...stopwords === null ? [] : counted("STOPWORDS", stopwords),
    ...option("LANGUAGE", language),
    ...option("SCORE", score),
    ...option("SCORE_FIELD", scoreField?.name),
    ...option("FILTER", filter),
    ...definition.options ?? [],
    "SCHEMA",
    ...definition.fields.flatMap((field) => [
      ...[field.name, "AS", field.alias, field.type],
      ...optionsOf(field),
      ...field.flags,
    ]),
  ];
  return [create, ...(definition.aliases ?? []).map((alias) => ["FT.ALIASUPDATE", alias, name])];
}

function optionsOf(field: IndexField): string[] {
  switch (field.type) {
    case "TEXT":
      return [...option("WEIGHT", field.weight), ...option("PHONETIC", field.phonetic)];
    case "TAG":
      return [
        ...field.separator === "" ? [] : ["SEPARATOR", field.separator],
        ...field.isCaseSensitive ? ["CASESENSITIVE"] : [],
      ];
    case "VECTOR":
      return counted(field.algorithm, [
        ...["TYPE", field.numbers, "DIM", String(field.dimensions)],
        ...["DISTANCE_METRIC", field.metric],
        ...Object.entries(field.attributes).flat().map(String),
      ]);
    default:
      return [];
  }
}

function option(name: string, value: string | number | undefined): string[] {
  return value === undefined ? [] : [name, String(value)];
}

function counted(name: string, words: readonly string[]): string[] {
  return [name, String(words.length), ...words];
}
