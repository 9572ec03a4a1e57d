// Spark's legacy calendar, in which the days before 1582-10-15 are those of the Julian calendar.
//
// Spark converts such a day into the one with the same year, month and day in the Gregorian calendar, so
// that 0001-01-01 stays 0001-01-01.
import type { FileMetaData } from "hyparquet";
import type { ValueType } from "../../../table_format/value_type.ts";
import type { Cells } from "../cells.ts";
import { integerCells, integerOf } from "../integer_cells.ts";
import { SPARK_SCHEMA_KEY, valueOf } from "./writer_schema.ts";

/** In days since 1970. */
const GREGORIAN_START = -141_427;
const JULIAN_MARCH_OF_YEAR_0 = -719_470;
const DAYS_IN_FOUR_YEARS = 1461;
const SECONDS_PER_DAY = 86_400;
const UTC = /^(?:(?:Etc\/)?(?:UTC|GMT)|Z|\+00:00)$/;

/** Which values of a file use that calendar. */
export interface LegacyCalendar {
  readonly hasInt96: boolean;
  readonly hasOthers: boolean;
  /** Whether the writer's time zone is known to be UTC. A timestamp's day depends on it. */
  readonly isUtc: boolean;
}

/** Spark 3.0 and 3.1 changed the calendar, and have since marked the files that keep the old one. */
export function legacyCalendarOf(metadata: FileMetaData): LegacyCalendar {
  const has = (key: string): boolean => valueOf(metadata, key) !== undefined;
  // Before 2.4.1, Spark did not record its version.
  const isSpark = has(SPARK_SCHEMA_KEY) && /^parquet-mr/.test(metadata.created_by ?? "");
  const version = parseFloat(valueOf(metadata, "org.apache.spark.version") ?? (isSpark ? "2" : ""));
  return {
    hasInt96: version < 3.1 || has("org.apache.spark.legacyINT96"),
    hasOthers: version < 3 || has("org.apache.spark.legacyDateTime"),
    isUtc: UTC.test(valueOf(metadata, "org.apache.spark.timeZone") ?? ""),
  };
}

/** Converts the cells of dates or timestamps. Throws for an old timestamp unless the zone is UTC. */
export function gregorianCells(cells: Cells, type: ValueType, isUtc: boolean): Cells {
  const isDate = type.name === "date32";
  const ticksPerDay = BigInt(isDate ? 1 : SECONDS_PER_DAY * 10 ** type.digits!);
  const start = BigInt(GREGORIAN_START) * ticksPerDay;
  if (!hasValueBefore(cells, start)) return cells;
  if (!isDate && !isUtc) {
    throw new Error(
      "it has a timestamp before 1582 in Spark's legacy calendar, whose day depends on a time zone: " +
        "write it with spark.sql.parquet.datetimeRebaseModeInWrite and int96RebaseModeInWrite " +
        "set to CORRECTED",
    );
  }
  return integerCells(Array.from({ length: cells.count }, (_, i) => {
    const ticks = integerOf(cells, i, true);
    if (ticks >= start) return ticks;
    const day = Number((ticks - ticksPerDay + 1n) / ticksPerDay);
    const year = Math.floor((4 * (day - JULIAN_MARCH_OF_YEAR_0) + 3) / DAYS_IN_FOUR_YEARS);
    return ticks + BigInt(2 - Math.floor(year / 100) + Math.floor(year / 400)) * ticksPerDay;
  }));
}

/** Only a negative value needs a closer look. */
function hasValueBefore(cells: Cells, start: bigint): boolean {
  for (let i = 0; i < cells.count; i++) {
    if (cells.view.getInt8(cells.endOf(i) - 1) < 0 && integerOf(cells, i, true) < start) {
      return true;
    }
  }
  return false;
}
