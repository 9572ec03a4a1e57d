// Writes a copy of a version's file without its erased rows.
import { followLog } from "../../commands/tables/erased_rows.ts";
import { TableStore } from "../../commands/tables/table_store.ts";
import { resultOf, type WaitingWork } from "../../runtime/pacing.ts";
import { ErasedKeys } from "../../table_format/erased_keys.ts";
import { FileBuilder, type FileChunk } from "../../table_format/file_builder.ts";
import { fileBytesOf, fileNameOf } from "../../table_format/file_format.ts";
import { readDescription, readIndex } from "../../table_format/file_reading.ts";
import { SurvivingPages } from "../../table_format/surviving_pages.ts";
import { DamagedPage } from "../../table_format/table_error.ts";
import type { RewriteOrder, RewrittenFile } from "../life/ports.ts";
import type { TableHost } from "../table_host.ts";

/** See `Disk`. Each page keeps its length, so that the copy's is known before any is read. */
export function* writeCopy(
  { engine, folder, memory }: TableHost,
  order: RewriteOrder,
): WaitingWork<RewrittenFile> {
  const { store, clock, services: { settings } } = engine;
  const { table: { name, database }, version, copyName } = order;
  const tables = new TableStore(store, settings.databaseAt(database), clock.nowMs());
  const erased = followLog(tables, name, version, new ErasedKeys());
  using source = folder.open(fileNameOf(name, version.id));
  const description = yield* readDescription(source);
  const index = yield* readIndex(source, description);
  const { firstSlices, starts } = index;
  const pages = new SurvivingPages(source, description, index, erased);
  const bytes = fileBytesOf({ ...description, ...pages.contents });
  yield* resultOf(order.create([{ fileName: copyName, bytes }]));
  const builder = new FileBuilder({ ...description, firstSlices }, description.unitBits);
  const write = (chunk: FileChunk): WaitingWork =>
    resultOf(folder.write(copyName, chunk.offset, chunk.bytes));
  let badPageCount = 0;
  while (!pages.isDone) {
    const { number } = pages;
    let page = yield* pages.next();
    if (page === null && !order.acceptsDamage) throw new DamagedPage(source.fileName, number);
    // The disk may have damaged it after it was read in.
    const resident = page === null && memory.pagesOf(source.fileName)?.sourceFor(source);
    if (resident) {
      page = yield* new SurvivingPages(resident, description, index, erased, number).next();
    }
    if (page === null) badPageCount++;
    // A damaged page stays damaged, but loses its bytes, which may be an erased row's.
    builder.add(page, starts[number + 1] - starts[number]);
    if (builder.isFull) yield* write(builder.take());
  }
  for (const chunk of builder.finish(pages.contents)) yield* write(chunk);
  return { bytes, erasedCount: erased.count, badPageCount };
}
