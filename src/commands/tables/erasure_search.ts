// The first step of TABLE.ERASE: it finds the rows of the IDs in each version.
import type { WaitingWork } from "../../runtime/pacing.ts";
import type { ErasedRow } from "../../table_format/erasure_log.ts";
import type { Manifest, Version } from "../../table_format/manifest.ts";
import { TableError } from "../../table_format/table_error.ts";
import type { ValueType } from "../../table_format/value_type.ts";
import { FOUND } from "../context/matrix_reply.ts";
import type { ArgumentCopy } from "../rows/argument_copy.ts";
import type { Services } from "../services.ts";
import { FIRST_ID, hasSameKey, leadingVersion, otherKeyText } from "./erasure_rules.ts";
import { type FileVersion, openFileVersion } from "./file_version.ts";
import { GATHERED_ROWS as rows } from "./gathered_rows.ts";
import { IdReader } from "./id_reader.ts";
import { KeyWords } from "./key_words.ts";
import { Selection } from "./selection.ts";

/** A file's reader takes no more at once. */
const STEP_IDS_MAX = 256;
/** The keys of a group in all versions, which the WAL takes in one record. */
const GROUP_WORDS = 2 ** 15;

export interface FoundRow extends ErasedRow {
  /** The position of its ID in the call. */
  readonly index: number;
}

export interface FoundRows {
  readonly version: Version;
  readonly open: FileVersion;
  readonly rows: FoundRow[];
}

/** What some consecutive IDs have in the versions of one manifest. */
export interface Findings {
  readonly manifest: Manifest;
  readonly found: readonly FoundRows[];
  /** The position after the last ID. */
  readonly end: number;
  readonly isLast: boolean;
  /** By the version's number: why some of the IDs could not be looked up. */
  readonly failures: ReadonlyMap<number, string>;
}

/** The search of one call. Its methods throw if the IDs do not fit the table's key, or that is unknown. */
export class ErasureSearch {
  readonly #keys: KeyWords = KeyWords.create();
  #isChecked: boolean = false;

  constructor(
    readonly services: Services,
    readonly name: string,
    readonly args: ArgumentCopy,
    readonly mayWait: boolean,
  ) {}

  /** Looks up the IDs from `first` on: a group of them if the call may wait, and otherwise all. */
  *find(manifest: Manifest, first: number): WaitingWork<Findings> {
    const found: FoundRows[] = [];
    const failures = new Map<number, string>();
    const leading = leadingVersion(manifest);
    if (leading === undefined) {
      return { manifest, found, end: first, isLast: true, failures };
    }
    const model = yield* this.#open(leading);
    const ids = this.#idsOf(model);
    if (!this.#isChecked) yield* this.#check(ids);
    const end = this.mayWait ? this.#groupEnd(ids, first, manifest.versions.length) : ids.count;
    for (const version of manifest.versions) {
      const fail = (error: unknown): void =>
        void failures.set(version.number, TableError.from(error).message);
      try {
        const open = yield* this.#open(version);
        if (hasSameKey(open.schema, model.schema)) {
          found.push({ version, open, rows: yield* this.#findAll(open, model, first, end, fail) });
        } else failures.set(version.number, otherKeyText(version, open.schema));
      } catch (error) {
        fail(error);
      }
    }
    return { manifest, found, end, isLast: end === ids.count, failures };
  }

  #open(version: Version): WaitingWork<FileVersion> {
    return openFileVersion(this.services, this.name, version, this.mayWait);
  }

  #idsOf(open: FileVersion, types?: readonly ValueType[]): IdReader {
    return new IdReader({ args: this.args, first: FIRST_ID, packedCount: null }, open, types);
  }

  /** Reads all IDs, so that a wrong one throws before a row is erased. */
  *#check(ids: IdReader): WaitingWork {
    while (!ids.isDone) {
      ids.read(this.#keys, STEP_IDS_MAX);
      yield null;
    }
    this.#isChecked = true;
  }

  #groupEnd(ids: IdReader, first: number, versionCount: number): number {
    const keys = this.#keys;
    let words = 0;
    let end = first;
    ids.rewind([first]);
    while (!ids.isDone && words * versionCount < GROUP_WORDS) {
      ids.read(keys, 1);
      words += 1 + keys.starts[1];
      end++;
    }
    return end;
  }

  /** A version that has the model's UUIDs as plain strings may have them in either case. */
  *#findAll(
    open: FileVersion,
    model: FileVersion,
    first: number,
    end: number,
    fail: (error: unknown) => void,
  ): WaitingWork<FoundRow[]> {
    const own = open.layout.keyTypes;
    const asTyped = yield* this.#findIn(open, this.#idsOf(open), first, end, fail);
    const types = model.layout.keyTypes.map((type, i) =>
      type.form === "uuid" && own[i].name === "string" && own[i].form !== "uuid" ? type : own[i]
    );
    if (types.every((type, i) => type === own[i])) return asTyped;
    const folded = yield* this.#findIn(open, this.#idsOf(open, types), first, end, fail);
    return [...asTyped, ...folded].sort((a, b) => a.index - b.index);
  }

  /** After a step has failed, it takes its IDs one by one, so that a bad page spares the others. */
  *#findIn(
    open: FileVersion,
    ids: IdReader,
    first: number,
    end: number,
    fail: (error: unknown) => void,
  ): WaitingWork<FoundRow[]> {
    const keys = this.#keys;
    const found: FoundRow[] = [];
    const nullable = new NullableColumns(open);
    let singleUntil = first;
    for (let index = first; index < end; yield null) {
      const countMax = index < singleUntil ? 1 : Math.min(STEP_IDS_MAX, end - index);
      let areKeys = false;
      try {
        ids.rewind([index]);
        ids.read(keys, countMax);
        areKeys = true;
        const count = yield* open.gather(keys, nullable.selection.copy, rows, this.mayWait);
        for (let row = 0; row < count; row++) {
          if (rows.found[row] !== FOUND) continue;
          const key = keys.words.i32.slice(keys.starts[row], keys.starts[row + 1]);
          found.push({ index: index + row, key, nullColumns: nullable.nullsOf(row) });
        }
        index += count;
      } catch (error) {
        TableError.from(error);
        // Where the key had another type, an ID that is no value of it has no row.
        if (countMax === 1 && areKeys) fail(error);
        if (countMax === 1) index++;
        else singleUntil = index + countMax;
      }
    }
    return found;
  }
}

/** The stored columns that have nulls. */
class NullableColumns {
  readonly selection: Selection;
  readonly #indexes: readonly number[];

  constructor({ schema: { keys, columns }, layout }: FileVersion) {
    this.#indexes = columns.flatMap(({ nullCount }, i) => nullCount > 0 ? [i] : []);
    const names = this.#indexes.map((i) => columns[i].name);
    this.selection = new Selection({ keys, columns }, layout, names);
  }

  /** Returns the indexes of those in which a gathered row is null. */
  nullsOf(row: number): number[] {
    return this.#indexes.filter((_, i) => rows.isNull(row, this.selection.columns[i]));
  }
}
