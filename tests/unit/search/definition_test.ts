// The stored form of index definitions, and the conversion of those of release 0.1.
import assert from "node:assert/strict";
import {
  decodeDefinition,
  encodeDefinition,
  type IndexDefinition,
} from "../../../src/search/definition.ts";
import { commandsOf } from "../../../src/search/definition_commands.ts";

const encoder = new TextEncoder();
const FIXTURE = new URL("../../fixtures/release-0.1.0/wal-00000000000003b2.log", import.meta.url);
const VECTOR = { numbers: "FLOAT32", dimensions: 2, metric: "L2", attributes: {} };
const TAG = { type: "TAG", separator: ",", isCaseSensitive: false };
const FIELDS = [
  { type: "TEXT", weight: 1, flags: [] },
  { type: "TEXT", weight: 1, flags: ["SORTABLE", "NOINDEX"] },
  { type: "TEXT", weight: 1, flags: ["NOSTEM", "SORTABLE", "UNF"] },
  { ...TAG, flags: ["SORTABLE"] },
  { ...TAG, flags: ["NOINDEX"] },
  { type: "NUMERIC", flags: ["SORTABLE", "NOINDEX"] },
  { type: "VECTOR", algorithm: "HNSW", ...VECTOR, flags: [] },
].map((field, i) => ({ ...field, name: `f${i}`, alias: `f${i}` }));
const UNVERSIONED = { id: 1, prefixes: [], fields: FIELDS, stopwords: null };

function decoded(stored: object): IndexDefinition {
  return decodeDefinition(encoder.encode(JSON.stringify(stored)));
}

Deno.test("decodeDefinition() converts a definition in the WAL of release 0.1", () => {
  const wal = new TextDecoder().decode(Deno.readFileSync(FIXTURE));
  const [stored] = /\{"id":-?\d+,"prefixes".*?"stopwords":null\}/.exec(wal)!;
  assert.equal(
    commandsOf("i", decodeDefinition(encoder.encode(stored)))[0].join(" "),
    "FT.CREATE i ON HASH PREFIX 1 split:doc: SCHEMA text AS text TEXT WEIGHT 1 NOSTEM " +
      "team AS team TAG SEPARATOR , v AS v VECTOR FLAT 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2 " +
      "year AS year NUMERIC",
  );
});

Deno.test("decodeDefinition() gives release 0.1's fields FLAT, NOSTEM and UNF, and no NOINDEX", () => {
  const { fields } = decoded(UNVERSIONED);
  assert.deepEqual(
    fields.map((field) => field.type === "VECTOR" ? field.algorithm : field.flags.join(" ")),
    [
      "NOSTEM",
      "SORTABLE NOSTEM UNF",
      "NOSTEM SORTABLE UNF",
      "SORTABLE UNF",
      "",
      "SORTABLE",
      "FLAT",
    ],
  );
});

Deno.test("decodeDefinition() converts once, so fields that are added later keep their options", () => {
  const altered = { ...decoded(UNVERSIONED), fields: FIELDS } as IndexDefinition;
  assert.deepEqual(decodeDefinition(encodeDefinition(altered)).fields, FIELDS);
});
