// TABLE.ERASE for a table of strings, which removes rows from the pages of all versions.
//
// A call for a few IDs runs with the shards locked, and so does any call in a transaction. A larger one
// is copied, and each group of its IDs then runs as a command of its own. With several shard groups,
// the pages' owners run it in parts.
import { RequestBatch } from "../../protocol/request_batch.ts";
import { resultOf, type WaitingWork } from "../../runtime/pacing.ts";
import { CONSISTENCY_QUORUM } from "../../session.ts";
import { type Manifest, type Version } from "../../tables/manifest.ts";
import { TableError } from "../../tables/table_error.ts";
import type { CommandContext, Finish } from "../context/context.ts";
import { fillBatch } from "../context/loaded_arguments.ts";
import { stringsOfPart } from "../context/matrix_reply.ts";
import { writeValue } from "../context/reply_value.ts";
import { ArgumentCopy } from "../rows/argument_copy.ts";
import {
  erasableManifest,
  FIRST_ID,
  hasSameKey,
  leadingVersion,
  skippedText,
} from "./erasure_rules.ts";
import { IdReader } from "./id_reader.ts";
import { KeyWords, STEP_ROWS_MAX } from "./key_words.ts";
import { PageEdits } from "./page_edits.ts";
import type { PageSet } from "./page_set.ts";
import { TableAccess } from "./table_access.ts";
import { type Change, logChange, noteChange, replyAfter, writeManifest } from "./table_changes.ts";
import type { TableGroups } from "./table_groups.ts";
import { parsePart } from "./table_part.ts";
import { nameAt, type OpenVersion, TableStore } from "./table_store.ts";

/** The pages that one group rewrites, while no other client is served. */
const GROUP_BYTES = 2 ** 19;

/** A version, and the call's IDs as its keys. */
interface Target {
  readonly pages: PageSet;
  readonly ids: IdReader;
}

const keys = KeyWords.create();
const partBatch = new RequestBatch();
/** The IDs that the last call has erased, which may be a group of a larger one. */
let lastCount: number = 0;

/** Throws if the IDs do not fit a version. `skip` gets the log's line for one with another key. */
function targetsOf(
  tables: TableStore,
  name: string,
  manifest: Manifest,
  args: ArgumentCopy,
  skip: (text: string) => void = () => {},
): Target[] {
  // The schemas are in the manifest's slot.
  const opened = (version: Version): OpenVersion =>
    tables.opened(name, version.id) ??
      tables.open(name, version, tables.schemaOf(name, version.id));
  return manifest.versions.flatMap((version) => {
    const open = opened(version);
    if (hasSameKey(open.schema, opened(leadingVersion(manifest)!).schema)) {
      const ids = new IdReader({ args, first: FIRST_ID, packedCount: null }, open);
      return [{ pages: open.pages, ids }];
    }
    skip(skippedText(version, open.schema));
    return [];
  });
}

/** Reads all IDs, so that a wrong one throws before a row is erased. */
function* checkIds(targets: readonly Target[]): WaitingWork {
  for (const { ids } of targets) {
    const start = ids.mark();
    while (!ids.isDone) {
      ids.read(keys, STEP_ROWS_MAX);
      yield null;
    }
    ids.rewind(start);
  }
}

function* eraseInGroups(
  { runners, session }: CommandContext,
  args: ArgumentCopy,
  targets: readonly Target[],
  groupCount: number,
): WaitingWork<Finish> {
  yield* checkIds(targets);
  const groupWords = groupCount * (args.count - FIRST_ID) / targets[0].ids.count;
  let count = 0;
  for (let from = FIRST_ID; from < args.count; from += groupWords) {
    const length = FIRST_ID + Math.min(groupWords, args.count - from);
    const words = Array.from({ length }, (_, i) => args.at(i < FIRST_ID ? i : from + i - FIRST_ID));
    const error = yield* runners.runPart(session, () => fillBatch(partBatch, words));
    if (error !== null) throw TableError.of(error);
    count += lastCount;
    yield null;
  }
  return (reply) => reply.integer(count);
}

/** The manifest changes after each round, so that its readers' caches drop the erased rows. */
function* eraseOnOwners(
  groups: TableGroups,
  targets: readonly Target[],
  groupCount: number,
): WaitingWork<Finish> {
  yield* checkIds(targets);
  const erased = new Set<number>();
  for (const { pages, ids } of targets) {
    for (let first = 0; !ids.isDone;) {
      ids.read(keys, Math.min(groupCount, STEP_ROWS_MAX));
      const own = keys.copy();
      for (const part of yield* resultOf(groups.askForKeys("ERASE", pages, own, false))) {
        const [flags] = stringsOfPart(part);
        for (const [i, index] of part.indexes.entries()) if (flags[i]) erased.add(first + index);
      }
      yield* resultOf(groups.askForKeys("ERASE", pages, own.pick([]), true));
      first += own.count;
    }
  }
  return (reply) => reply.integer(erased.size);
}

export const ERASE_FROM_STRINGS: Required<Change> = {
  prepare(c: CommandContext): boolean {
    const name = nameAt(c, 1);
    const { tables, groups } = new TableAccess(c, CONSISTENCY_QUORUM);
    if (c.batch === partBatch && groups !== null) {
      throw new TableError("the cluster has got another group during the erasure: repeat it");
    }
    if (c.batch === partBatch) return true;
    const manifest = erasableManifest(tables, name);
    const args = new ArgumentCopy(c);
    const targets = targetsOf(tables, name, manifest, args, (text) => logChange(c, name, text));
    if (c.isInTransaction || targets.length === 0) return true;
    const bytesPerId = manifest.versions.reduce((sum, it) => sum + it.bytes / it.pageCount, 0);
    const groupCount = Math.ceil(GROUP_BYTES / bytesPerId);
    if (groups === null && targets.every(({ ids }) => ids.count <= groupCount)) return true;
    const work = groups === null
      ? eraseInGroups(c, args, targets, groupCount)
      : eraseOnOwners(groups, targets, groupCount);
    replyAfter(c, work);
    return false;
  },

  run(c: CommandContext): void {
    const name = nameAt(c, 1);
    const tables = TableStore.of(c);
    const manifest = erasableManifest(tables, name);
    const edits = new PageEdits(tables);
    const erased = new Set<number>();
    for (const { pages, ids } of targetsOf(tables, name, manifest, new ArgumentCopy(c))) {
      for (let index = 0; !ids.isDone; index++) {
        ids.read(keys, 1);
        if (edits.remove(pages, keys, 0)) erased.add(index);
      }
    }
    if (!edits.isEmpty || manifest.claim !== null) {
      if (!edits.prepare(c) || !writeManifest(c, name, { ...manifest, claim: null })) return;
      edits.write(c);
      noteChange(c, 1);
    }
    lastCount = erased.size;
    c.reply.integer(erased.size);
  },
};

/** TABLE._SHARD ERASE name id header slots starts keys places. It replies with a byte per key. */
export const ERASE_PART: Change = {
  run(c: CommandContext): void {
    const { tables, pages, hasManifest, payload } = parsePart(c);
    const own = KeyWords.fromPayload(payload);
    const edits = new PageEdits(tables);
    const flags = new Uint8Array(own.count).map((_, row) => Number(edits.remove(pages, own, row)));
    if (!edits.prepare(c)) return;
    if (hasManifest) {
      const manifest = erasableManifest(tables, pages.name);
      if (!writeManifest(c, pages.name, { ...manifest, claim: null })) return;
      noteChange(c, 2);
    }
    edits.write(c);
    writeValue(c.reply, [flags]);
  },
};
