// The part of TABLE.GET that a page's owner runs, and the joining of such parts.
//
// A part's reply has five strings: whether each row was found, its gathered words, its base in the heap,
// the heap, and the manifest. It has only the first rows if they are long.
import { dataViewOf, pooledBytes } from "../../bytes/pooled_arrays.ts";
import { MANIFEST_BYTES_MAX } from "../../tables/manifest.ts";
import { manifestKey } from "../../tables/table_keys.ts";
import type { CommandContext } from "../context/context.ts";
import { stringsOfPart } from "../context/matrix_reply.ts";
import { writeValue } from "../context/reply_value.ts";
import type { RowPart } from "../rows/row_output.ts";
import { CopyPlan } from "./copy_plan.ts";
import { GATHERED_ROWS } from "./gathered_rows.ts";
import { KEY_PAYLOAD_COUNT, KeyWords } from "./key_words.ts";
import { gatherRows } from "./page_reader.ts";
import { bytesOfWords, parsePart } from "./table_part.ts";

const MANIFEST_AT = 4;

/** TABLE._SHARD GET name id header slots starts keys places plan... */
export function getPart(c: CommandContext): void {
  const { tables, pages, hasManifest, payload } = parsePart(c);
  const keys = KeyWords.fromPayload(payload);
  const plan = CopyPlan.fromPayload(payload.slice(KEY_PAYLOAD_COUNT));
  const rows = GATHERED_ROWS;
  const manifest = hasManifest ? tables.copyOf(manifestKey(pages.name), MANIFEST_BYTES_MAX) : null;
  rows.begin(plan, pages.shape, keys.count);
  const count = gatherRows(pages, keys, rows, c.nowMs);
  writeValue(c.reply, [
    rows.found.subarray(0, count),
    rows.cells.u8.subarray(0, 4 * plan.words * count),
    bytesOfWords(rows.bases.subarray(0, plan.tailCells.length === 0 ? 0 : count)),
    rows.heap.u8.subarray(0, rows.heapBytes),
    manifest ?? pooledBytes(0),
  ]);
}

/** TABLE._SHARD CHECK name id header slots pages */
export function checkPart(c: CommandContext): void {
  const { pages, payload: [numbers] } = parsePart(c);
  const counts = { badCount: 0, erasedCount: 0 };
  for (const page of numbers) pages.count(page, counts, c.nowMs);
  writeValue(c.reply, [counts.badCount, counts.erasedCount]);
}

/** Returns the manifest in the parts for `keyCount` keys, or null if the table does not exist. */
export function manifestIn(parts: readonly RowPart[], keyCount: number): Uint8Array | null {
  const part = parts.find(({ indexes }) => indexes.at(-1) === keyCount)!;
  const bytes = stringsOfPart(part)[MANIFEST_AT];
  return bytes.length === 0 ? null : bytes;
}

/** Gathers the parts' rows. Returns the number of the first keys that all have their row. */
export function joinParts(parts: readonly RowPart[], keyCount: number): number {
  let count = keyCount;
  for (const part of parts) {
    const [found, cells, bases, heap] = stringsOfPart(part);
    GATHERED_ROWS.copyGathered(part.indexes, found, dataViewOf(cells), dataViewOf(bases), heap);
    count = Math.min(count, part.indexes[found.length] ?? count);
  }
  return count;
}
