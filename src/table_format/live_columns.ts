// How the live columns of a version join those of its file.
import type { Schema, TableColumn } from "./schema.ts";

/** Returns the columns of a reply without COLUMNS: the file's, and the further live ones in their places. */
export function replyColumns({ columns, live }: Pick<Schema, "columns" | "live">): TableColumn[] {
  const names = new Set(columns.map(({ name }) => name));
  const further = live?.columns.filter(({ name }) => !names.has(name)) ?? [];
  const all = [...columns];
  for (const [i, column] of further.entries()) {
    all.splice(live?.places?.[i] ?? all.length, 0, column);
  }
  return all;
}

export function liveNames({ live }: Pick<Schema, "live">): Set<string> {
  return new Set(live?.columns.map(({ name }) => name));
}

/** Returns the template as `--live` takes it, or null without live columns. */
export function templateText({ keys, live }: Pick<Schema, "keys" | "live">): string | null {
  if (live === undefined) return null;
  const placeholders = live.parts.map((part) => `{${keys[part].name}}`);
  return live.literals.map((text, i) => text.replace(/[{}]/g, "$&$&") + (placeholders[i] ?? ""))
    .join("");
}
