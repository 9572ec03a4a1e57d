// The cases of `release_dataset.ts` from 0.10.0 on: packed rows of each form, renames and patches.
import type { StoredCase } from "./release_dataset.ts";

/** In the year 2109. */
const FAR_MS: number = 2 ** 42;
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
