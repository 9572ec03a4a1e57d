// The format level that a cluster needs for tables.
import { TABLES_LEVEL } from "../../process/format_levels.ts";
import { TableError } from "../../tables/table_error.ts";
import type { Services } from "../services.ts";

export function hasTablesLevel({ cluster }: Services): boolean {
  return cluster === null || cluster.formatLevel >= TABLES_LEVEL;
}

export function requireTablesLevel(services: Services): void {
  if (hasTablesLevel(services)) return;
  const { slots, formatLevel } = services.cluster!;
  throw new TableError(
    `tables need the format level ${TABLES_LEVEL}, but group ${slots.ownGroup} has ${formatLevel}: ` +
      `once all nodes are upgraded, run mayfly cluster set-format ${TABLES_LEVEL}`,
  );
}
