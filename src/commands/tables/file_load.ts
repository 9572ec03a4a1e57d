// The steps of TABLE.LOAD that create, write and read the files of versions.
import { FlatBytes } from "../../bytes/piecewise_bytes.ts";
import { counted } from "../../config/counted.ts";
import { resultOf, type WaitingWork } from "../../runtime/pacing.ts";
import { CONSISTENCY_ALL } from "../../session.ts";
import { FILE_BYTES_MAX, fileNameOf } from "../../table_format/file_format.ts";
import {
  fileIdOf,
  hasFiles,
  identityOf,
  type Manifest,
  MANIFEST_BYTES_MAX,
  parseManifest,
  totalBytesOf,
  type Version,
  VERSIONS_MAX,
} from "../../table_format/manifest.ts";
import { LOST_FILE, TableError } from "../../table_format/table_error.ts";
import { droppable, expendable, without } from "../../table_format/version_states.ts";
import { choiceOf } from "../cluster/consistency_choice.ts";
import type { CommandContext, Finish } from "../context/context.ts";
import { writeValue } from "../context/reply_value.ts";
import { runInTimeSlices } from "../context/turns.ts";
import type { Services } from "../services.ts";
import { claimedManifest, countAt, NAME_AT, REST_AT, type Step, stepOf } from "./load_claims.ts";
import { askManager } from "./manager_requests.ts";
import {
  type Change,
  checkInTimeSlices,
  logChange,
  noteChange,
  orErrorReply,
  removeErasedIds,
  resultInTimeSlices,
  updateAndReply,
  writeManifest,
} from "./table_changes.ts";
import { areSettled } from "./table_settling.ts";
import { checkedFooter } from "./version_check.ts";

const READ_BYTES_MAX = 2 ** 20;
/** A new buffer for each read would cause full garbage collections. Those free the unused ones. */
const spareBuffers: WeakRef<ArrayBuffer>[] = [];

/** A version that a load has written. */
export type NewVersion = Pick<Version, "id" | "pageCount" | "bytes" | "rowCount">;

/** Syncs a load's files, checks their footers, and prepares the group's nodes to serve them. */
export function* completeFiles(
  services: Services,
  name: string,
  versions: readonly NewVersion[],
  served: NewVersion | undefined,
): WaitingWork {
  for (const version of versions) {
    yield* resultOf(askManager(services, "finish", fileNameOf(name, version.id)));
    yield* checkedFooter(services.tableFolder, name, version, true);
  }
  const files = versions.map(({ id, bytes }) => ({
    name,
    id,
    bytes,
    willBeServed: id === served?.id,
  }));
  yield* resultOf(askManager(services, "publish", files, true));
}

/** Returns whether another load of this size would fit later, or null if old versions are in the way. */
function* createFiles(
  services: Services,
  { name, id }: Step,
  manifest: Manifest,
  lengths: readonly number[],
): WaitingWork<boolean | null> {
  const orders = lengths.map((bytes, i) => ({
    fileName: fileNameOf(name, fileIdOf(id, i)),
    bytes,
  }));
  const droppableBytes = totalBytesOf(droppable(manifest));
  const spareBytes = yield* resultOf(askManager(services, "create", orders, droppableBytes));
  // The served version will be the rollback, and the next load may drop all others.
  const freeableBytes = totalBytesOf(expendable(manifest));
  return spareBytes < 0 ? null : spareBytes + freeableBytes >= Math.max(...lengths);
}

function lengthsOf(c: CommandContext): number[] {
  const count = c.argCount - REST_AT;
  if (count > VERSIONS_MAX) throw new TableError(`a table has at most ${VERSIONS_MAX} versions`);
  const lengths = Array.from({ length: count }, (_, i) => countAt(c, REST_AT + i, 1));
  if (lengths.every((bytes) => bytes <= FILE_BYTES_MAX)) return lengths;
  throw new TableError("the version is too large: a version has less than 256 GiB");
}

function restoredManifest(c: CommandContext, { name, id }: Step): Manifest {
  const manifest = parseManifest(c.argBytes(REST_AT).subarray(0, MANIFEST_BYTES_MAX), name);
  if (hasFiles(manifest) && manifest.versions.every((it, i) => it.id === fileIdOf(id, i))) {
    return manifest;
  }
  throw new TableError("the manifest does not name the files of this load");
}

function* writeRange(
  services: Services,
  fileName: string,
  written: Promise<void>,
): WaitingWork<Finish> {
  try {
    yield* resultOf(written);
  } catch (error) {
    const isLost = yield* resultOf(askManager(services, "isLost", fileName));
    yield* resultOf(askManager(services, "discard", fileName));
    throw isLost ? new TableError(TableError.from(error).message, LOST_FILE) : error;
  }
  return (reply) => reply.integer(otherCommandCount(services));
}

/** Returns the number of commands that the server has run, except the steps of loads. */
function otherCommandCount({ commandNames, metrics }: Services): number {
  let count = metrics.counter("commands");
  for (const [number, name] of commandNames.entries()) {
    if (name.startsWith("table.load|")) count -= metrics.commands.totals(number)?.calls ?? 0;
  }
  return count;
}

function* readRange(
  { tableFolder }: Services,
  fileName: string,
  offset: number,
  length: number,
): WaitingWork<Finish> {
  using file = tableFolder.open(fileName);
  const buffer = spareBuffers.pop()?.deref() ?? new ArrayBuffer(READ_BYTES_MAX);
  const bytes = new Uint8Array(buffer, 0, length);
  yield* file.read(bytes, offset);
  return (reply) => {
    reply.bulkPieces(new FlatBytes(bytes), 0, length);
    spareBuffers.push(new WeakRef(buffer));
  };
}

/** Returns a step that takes no lock. `start` returns null if the command waits. */
function withoutLock(start: (c: CommandContext, step: Step) => WaitingWork<Finish> | null): Change {
  return {
    prepare(c: CommandContext): boolean {
      const work = start(c, stepOf(c));
      if (work !== null) runInTimeSlices(c, orErrorReply(work));
      return false;
    },
    run(): void {},
  };
}

export const FILE_STEPS = {
  /**
   * TABLE.LOAD CREATE name id bytes [bytes ...]
   *
   * It replies with `created`, and 1 if another load of this size would fit afterwards. If only versions
   * that no rollback needs are in the way, it replies with `dropped` and the number of the first, and
   * must be repeated.
   */
  create: {
    prepare(c: CommandContext): boolean {
      const { services } = c;
      const step = stepOf(c);
      const work = createFiles(services, step, claimedManifest(step), lengthsOf(c));
      const fitsAgain = resultInTimeSlices(c, work)?.value;
      if (typeof fitsAgain === "boolean") writeValue(c.reply, ["created", Number(fitsAgain)]);
      return fitsAgain === null;
    },

    run(c: CommandContext): void {
      const step = stepOf(c);
      const { name } = step;
      const before = claimedManifest(step);
      const [first] = droppable(before);
      if (first === undefined) throw new TableError("the table was rolled back: load it again");
      if (!writeManifest(c, name, without(before, [first]))) return;
      // The repeated step must find the space on the replicas too.
      if (c.services.cluster !== null) choiceOf(c).raise(CONSISTENCY_ALL);
      noteChange(c, NAME_AT);
      logChange(c, name, `dropped version ${first.number} to make room`);
      updateAndReply(c, (reply) => writeValue(reply, ["dropped", first.number]));
    },
  },

  /**
   * TABLE.LOAD WRITE name id file offset bytes
   *
   * Its reply is a count that changes while the server has other work.
   */
  write: withoutLock((c, step) => {
    claimedManifest(step);
    const index = countAt(c, REST_AT, 0, VERSIONS_MAX - 1);
    const fileName = fileNameOf(step.name, fileIdOf(step.id, index));
    const offset = countAt(c, REST_AT + 1, 0, FILE_BYTES_MAX);
    const written = c.services.tableFolder.write(fileName, offset, c.argBytes(REST_AT + 2));
    return writeRange(c.services, fileName, written);
  }),

  /** TABLE.LOAD READ name id offset length, where the ID is that of a kept version. */
  read: withoutLock((c, { tables, name, id }) => {
    // A load would take a file that is on its way for a damaged one, and skip its comparisons.
    if (!areSettled(c, [name])) return null;
    if (!tables.requireManifest(name).versions.some((version) => version.id === id)) {
      throw new TableError(`the version of the table '${name}' was dropped or rewritten`);
    }
    const offset = countAt(c, REST_AT, 0, FILE_BYTES_MAX);
    const length = countAt(c, REST_AT + 1, 0, READ_BYTES_MAX);
    return readRange(c.services, fileNameOf(name, id), offset, length);
  }),

  /** TABLE.LOAD RESTORE name id manifest, which replaces all versions by the load's files. */
  restore: {
    prepare(c: CommandContext): boolean {
      const { services } = c;
      const step = stepOf(c);
      const { versions } = restoredManifest(c, step);
      claimedManifest(step);
      const served = versions.find(({ state }) => state === "served");
      return checkInTimeSlices(c, completeFiles(services, step.name, versions, served));
    },

    run(c: CommandContext): void {
      const step = stepOf(c);
      const { name } = step;
      const before = claimedManifest(step);
      const restored = restoredManifest(c, step);
      const versions = restored.versions.map((version) => {
        const { id, rowCount, bytes } = version;
        return { ...identityOf(version), id, rowCount, bytes };
      });
      const lastNumber = Math.max(before.lastNumber, restored.lastNumber);
      if (!writeManifest(c, name, { ...restored, lastNumber, versions, claim: null })) return;
      removeErasedIds(c, name);
      noteChange(c, NAME_AT);
      logChange(c, name, `restored ${counted(versions.length, "version")}`);
      updateAndReply(c, (reply) => reply.ok());
    },
  },
} satisfies Record<string, Change>;
