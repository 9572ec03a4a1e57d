// Replaces a version's file by a copy without its erased rows.
//
// The copy has a new ID, and only one write of the manifest makes it the version's. Until then, a crash
// or a failure leaves a file that no manifest names, which the collector deletes.
import { SLICE_MS } from "../../commands/context/turns.ts";
import { resultOf, runPaced, type WaitingWork } from "../../runtime/pacing.ts";
import type { ErasedKeys } from "../../tables/erased_keys.ts";
import { FileBuilder, type FileChunk } from "../../tables/file_builder.ts";
import { fileBytesOf, fileNameOf } from "../../tables/file_format.ts";
import { readDescription, readIndex } from "../../tables/file_reading.ts";
import type { Version } from "../../tables/manifest.ts";
import { SurvivingPages } from "../../tables/surviving_pages.ts";
import { randomId } from "../../tables/table_keys.ts";
import type { TableHost } from "./table_host.ts";

export interface RewriteOrder {
  readonly name: string;
  readonly version: Version;
  /** The rows to leave out. Those that are erased later stay hidden in the copy. */
  readonly erased: ErasedKeys;
  /** Returns the version as it is now, or undefined once it has been dropped. */
  current(): Version | undefined;
  /** Makes the manifest name the copy. */
  swap(id: string, bytes: number): Promise<void>;
}

/** Rejects with a `TableError`. It ends early if the version is dropped. */
export async function rewriteFile(host: TableHost, order: RewriteOrder): Promise<void> {
  const { engine: { services }, files } = host;
  const id = randomId();
  const fileName = fileNameOf(order.name, id);
  const held = new DisposableStack();
  using _held = held;
  try {
    const bytes = await runPaced(writeCopy(host, order, fileName, held), {
      sliceMs: SLICE_MS,
      pause: () => services.yieldToClients(),
      isCancelled: () => order.current() === undefined,
    });
    if (bytes === undefined) return;
    await files.finish(fileName);
    const willBeServed = order.current()?.state === "served";
    await host.publish([{ name: order.name, id, bytes, willBeServed }], true);
    await order.swap(id, bytes);
  } finally {
    await files.discard(fileName);
  }
}

/** Returns the copy's length. Each page keeps its own, so that this is known before any is read. */
function* writeCopy(
  { folder, files }: TableHost,
  { name, version, erased }: RewriteOrder,
  fileName: string,
  held: DisposableStack,
): WaitingWork<number> {
  using source = folder.open(fileNameOf(name, version.id));
  const description = yield* readDescription(source);
  const index = yield* readIndex(source, description);
  const { firstSlices, starts } = index;
  const pages = new SurvivingPages(source, description, index, erased);
  const bytes = fileBytesOf({ ...description, ...pages.contents });
  held.use(yield* resultOf(files.create([{ fileName, bytes }])));
  const builder = new FileBuilder({ ...description, firstSlices }, description.unitBits);
  const write = (chunk: FileChunk): WaitingWork =>
    resultOf(folder.write(fileName, chunk.offset, chunk.bytes));
  while (!pages.isDone) {
    const units = starts[pages.number + 1] - starts[pages.number];
    // A damaged page stays damaged, but loses its bytes, which may be an erased row's.
    builder.add(yield* pages.next(), units);
    if (builder.isFull) yield* write(builder.take());
  }
  for (const chunk of builder.finish(pages.contents)) yield* write(chunk);
  return bytes;
}
