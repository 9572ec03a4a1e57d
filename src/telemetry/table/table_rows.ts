// The metrics of versioned tables. `table_storage/table_watch.ts` keeps their figures current.
import { toWallMs } from "../../clock.ts";
import { group, type MetricGroup } from "./metric_group.ts";

// deno-fmt-ignore
export const TABLE_GROUPS: readonly MetricGroup[] = [
  group({ items: (s) => s.services.metrics.tables.read(), labels: { table: (it) => it.name, db: (it) => it.database }, rows: [
    { help: "The number of the table's served version.", read: (it) => it.version, prometheus: "mayfly_table_served_version" },
    { help: "Time since the served version was loaded. A server or node reports up to 1,024 tables.",
      read: (it, s) => it.loadedAtMs === null ? null : Math.max(0, Math.floor((toWallMs(s.nowMs) - it.loadedAtMs) / 1000)),
      prometheus: "mayfly_table_age_seconds" },
    { help: "The age at which the table is stale, if it has one.", read: (it) => it.maxAgeS, prometheus: "mayfly_table_max_age_seconds" },
    { help: "Rows of the served version.",
      read: (it) => it.rowCount, prometheus: "mayfly_table_rows" },
    { help: "Size of the served version.", read: (it) => it.bytes, prometheus: "mayfly_table_bytes" },
    { help: "Size of the files of all kept versions.", read: (it) => it.diskBytes, prometheus: "mayfly_table_disk_bytes" },
    { help: "1 if the served version is in memory, and 0 if it is read from its file.",
      read: (it) => it.isResident === null ? null : Number(it.isResident), prometheus: "mayfly_table_resident" },
    { help: "Versions whose files still hold erased rows.", read: (it) => it.pendingRewrites, prometheus: "mayfly_table_rewrites_pending" },
    { help: "1 if the last attempt to rewrite one of these files has failed.",
      read: (it) => Number(it.hasFailedRewrite), prometheus: "mayfly_table_rewrite_failed" },
    { help: "1 if a part of a kept version is missing or damaged. Footers are checked every minute, at about one a second, and pages by a slow scrub.",
      read: (it) => it.isDamaged === null ? null : Number(it.isDamaged), prometheus: "mayfly_table_damaged" },
    { help: "1 if a load has stopped without a commit or an abort.",
      read: (it) => Number(it.isAbandoned), prometheus: "mayfly_table_load_abandoned" },
  ] }),
];
