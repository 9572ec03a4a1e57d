// The commands that a backup stores for an index, and their encoding in an RDB file.
import assert from "node:assert/strict";
import { ArgumentReader } from "../../../src/commands/search/argument_reader.ts";
import { readDefinition } from "../../../src/commands/search/schema_arguments.ts";
import { decodeIndex, encodeIndex } from "../../../src/rdb/saved_index.ts";
import type { IndexDefinition } from "../../../src/search/definition.ts";
import { commandsOf } from "../../../src/search/definition_commands.ts";

const encoder = new TextEncoder();
const VECTOR = "TYPE FLOAT16 DIM 3 DISTANCE_METRIC IP";
const SCHEMAS = [
  "SCHEMA AS AS SCHEMA TEXT SORTABLE",
  `PREFIX 2 a: é: STOPWORDS 0 LANGUAGE german SCORE 0.25 SCORE_FIELD rank FILTER @n>1 NOFREQS NOHL
    SCHEMA t AS title TEXT NOSTEM WEIGHT 1e-7 PHONETIC dm:fr SORTABLE UNF n NUMERIC NOINDEX g GEO
    tags TAG SEPARATOR ; CASESENSITIVE INDEXEMPTY INDEXMISSING plain TAG WITHSUFFIXTRIE`,
  `ON JSON STOPWORDS 2 a the SCORE 0 SCORE_FIELD $.rank SCHEMA $.tags[*] AS tags TAG SORTABLE $a TEXT
    $.v AS v VECTOR HNSW 10 ${VECTOR} M 12 EPSILON 0.5 INDEXMISSING $.w VECTOR FLAT 6 ${VECTOR}
    $.x VECTOR SVS-VAMANA 8 ${VECTOR} COMPRESSION LVQ4x8`,
];

function definitionOf(words: readonly string[]): IndexDefinition {
  const { definition } = readDefinition(
    new ArgumentReader(words.map((word) => encoder.encode(word))),
  );
  return { ...definition, id: 1 };
}

Deno.test("commandsOf() creates an equal definition, with every option", () => {
  for (const schema of SCHEMAS) {
    const definition = definitionOf(`FT.CREATE name ${schema}`.split(/\s+/));
    const commands = commandsOf("name", { ...definition, aliases: ["other"] });
    const [create, ...rest] = decodeIndex(encodeIndex({ database: 0, commands })).commands;
    assert.deepEqual(definitionOf(create), definition);
    assert.deepEqual(rest, [["FT.ALIASUPDATE", "other", "name"]]);
  }
});

Deno.test("decodeIndex() rejects anything but the definition of an index", () => {
  const create = ["FT.CREATE", "name"];
  const values = [
    null,
    { database: 0, commands: [] },
    { database: -1, commands: [create] },
    { database: "0", commands: [create] },
    { database: 0, commands: [["FT.CREATE"]] },
    { database: 0, commands: [[...create, 1]] },
    { database: 0, commands: [["FT.ALIASUPDATE", "a", "b"]] },
    { database: 0, commands: [create, ["FLUSHALL", "SYNC"]] },
  ];
  for (const text of ["{", ...values.map((value) => JSON.stringify(value))]) {
    assert.throws(() => decodeIndex(encoder.encode(text)), /search index is corrupt/, text);
  }
});
