// The cases of `release_dataset.ts` from 0.10.0 on: packed rows, columns, renames and patches.
import { Buffer } from "node:buffer";
import type { Argument } from "../clients/resp_client.ts";
import type { StoredCase } from "./release_dataset.ts";

/** In the year 2109. */
export const FAR_MS: number = 2 ** 42;
export const CENTURY_S: number = 100 * 365 * 86_400;
const ROW_COUNT: number = 60;
const NAMES: readonly string[] = Array.from({ length: 12 }, (_, i) => `feature_${i}`);
/** The longest value that a packed row of 0.10.0 holds. */
const PACKED_VALUE_BYTES_MAX: number = 254;

interface RowForm {
  /** The names that the row is written with, in their order. */
  readonly written: readonly string[];
  readonly deleted?: string;
  readonly expiring?: string;
  readonly long?: string;
}

const FORMS: readonly ((name: string, turn: number) => RowForm)[] = [
  () => ({ written: NAMES }),
  (name) => ({ written: NAMES, deleted: name }),
  (name) => ({ written: NAMES.filter((each) => each !== name) }),
  (name) => ({ written: NAMES, expiring: name }),
  (_, turn) => ({ written: [...NAMES.slice(turn), ...NAMES.slice(0, turn)].reverse() }),
  (name) => ({ written: NAMES, long: name }),
];

export function tableCase(key: (name: string) => string): StoredCase {
  const rows = Array.from({ length: ROW_COUNT }, (_, n) => {
    const turn = Math.floor(n / FORMS.length);
    return rowCase(key(`row:${n}`), n, FORMS[n % FORMS.length](NAMES[turn], turn));
  });
  return {
    create: rows.flatMap(({ create }) => create),
    change: rows.flatMap(({ change }) => change),
    checks: rows.flatMap(({ checks }) => checks),
  };
}

function rowCase(key: string, n: number, form: RowForm): StoredCase {
  const { written, deleted, expiring, long } = form;
  const kept = written.filter((name) => name !== deleted);
  const pair = (name: string): string[] => [
    name,
    `${n}.${NAMES.indexOf(name)}`.padEnd(name === long ? PACKED_VALUE_BYTES_MAX : 0, "5"),
  ];
  return {
    create: [["HSET", key, ...written.flatMap(pair)]],
    change: [
      ...deleted === undefined ? [] : [["HDEL", key, deleted]],
      ...expiring === undefined
        ? []
        : [["HPEXPIREAT", key, `${FAR_MS + n}`, "FIELDS", "1", expiring]],
    ],
    checks: [
      [["HGETALL", key], kept.flatMap(pair)],
      [
        ["HPEXPIRETIME", key, "FIELDS", `${kept.length}`, ...kept],
        kept.map((name) => name === expiring ? FAR_MS + n : -1),
      ],
    ],
  };
}

/** Rows that HSETROWS has written, merged and replaced, with cells of each type. */
export function columnCase(key: (name: string) => string): StoredCase {
  const ids = Array.from({ length: ROW_COUNT }, (_, n) => n);
  const keyOf = (n: number): string => key(`column-row:${n}`);
  const noteOf = (n: number): string | null => n % 5 === 0 ? null : `${n}`.padEnd(n * 60, "x");
  const setRows = (rows: number[], options: string[], ...columns: Argument[][]): Argument[] => [
    ...["HSETROWS", `${rows.length}`, ...rows.map(keyOf), ...options],
    ...["FIELDS", `${columns.length}`, ...columns.flat()],
  ];
  const allColumns = (rows: number[]): Argument[][] => [
    ["single", "FP32", bytesOf(Float32Array.from(rows, (n) => n + 0.1))],
    ["double", "FP64", bytesOf(Float64Array.from(rows, (n) => FAR_MS + n + 0.5))],
    ["unknown", "FP32", bytesOf(Float32Array.from(rows, () => NaN))],
    ["id", "INT64", bytesOf(BigInt64Array.from(rows, (n) => 2n ** 62n + BigInt(n)))],
    ["note", "BYTES", textColumn(rows.map(noteOf))],
  ];
  const merged = ids.slice(0, 40);
  const replaced = ids.slice(0, 20);
  const scores = ["score", "FP32", bytesOf(Float32Array.from(merged, (n) => -n - 0.25))];
  const names = ["single", "double", "unknown", "id", "note", "score"];
  const valuesOf = (n: number): (string | null)[] => [
    `${n}.1`,
    `${FAR_MS + n}.5`,
    "nan",
    `${2n ** 62n + BigInt(n)}`,
    noteOf(n),
    merged.includes(n) && !replaced.includes(n) ? `-${n}.25` : null,
  ];
  return {
    create: [setRows(ids, [], ...allColumns(ids))],
    change: [
      setRows(merged, ["EX", `${CENTURY_S}`], scores),
      setRows(replaced, ["REPLACE"], ...allColumns(replaced)),
    ],
    checks: ids.flatMap((n): StoredCase["checks"] => [
      [["HMGET", keyOf(n), ...names], valuesOf(n)],
      [["TTL", keyOf(n)], valuesOf(n).at(-1) !== null, (seconds) => seconds > 0],
    ]),
  };
}

function bytesOf({ buffer }: ArrayBufferView): Uint8Array {
  return new Uint8Array(buffer);
}

/** Returns a column of the type BYTES. */
function textColumn(texts: (string | null)[]): Uint8Array {
  return Buffer.concat(texts.flatMap((text) => [
    bytesOf(Uint32Array.of(text?.length ?? 2 ** 32 - 1)),
    Buffer.from(text ?? ""),
  ]));
}

/** A document that is long enough for its rename and its edit to be logged without its text. */
export function relativeCase(key: (name: string) => string): StoredCase {
  const draft = key("{edited}draft");
  const final = key("{edited}final");
  const text = "x".repeat(70_000);
  return {
    create: [["JSON.SET", draft, "$", JSON.stringify({ n: 41, text })]],
    change: [["RENAME", draft, final], ["JSON.NUMINCRBY", final, "$.n", "1"]],
    checks: [[["EXISTS", draft], 0], [["JSON.GET", final], { n: 42, text }, JSON.parse]],
  };
}
