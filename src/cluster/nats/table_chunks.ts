// Stores the files of a shard group's tables in the stream of its snapshots.
//
//   <subject>.table.<id>.<attempt>.<count>   a file's chunks in order, and then its CRC-32 as text
//
// A copy is complete if its subject has as many messages as it says.
import { crc32 } from "node:zlib";
import type { StoredTables } from "../../process/cluster_requests.ts";
import { sleep } from "../../runtime/sleep.ts";
import type { GivesWay, GroupTables } from "../migration/group_snapshots.ts";
import {
  type ChunkSource,
  type ChunkStream,
  PUBLISH_TIMEOUT_MS,
  RETRY_MS,
  UPLOAD_ATTEMPTS,
} from "./chunk_stream.ts";
import { messageOf } from "./error_log.ts";
import { isFull, publish } from "./jetstream_api.ts";

const ALWAYS: GivesWay = () => true;

/** A file that is read or written from its start, without blocking the thread. */
export interface SequentialFile extends Disposable {
  readonly bytes: number;
  /** Both throw once the file has been deleted, which ends a needless transfer. */
  read(into: Uint8Array): Promise<void>;
  write(bytes: Uint8Array): Promise<void>;
}

/** A group's stream, and the subject that its tables' subjects start with. */
export interface TablePlace {
  readonly chunks: ChunkStream;
  readonly subject: string;
}

export interface TableChunksOptions {
  readonly group: number;
  placeOf(group: number): TablePlace;
  open(path: string, mode: "read" | "write"): SequentialFile;
}

interface Copy {
  readonly id: string;
  readonly subject: string;
  readonly pieces: number;
  readonly isComplete: boolean;
}

export class TableChunks implements GroupTables {
  readonly #options: TableChunksOptions;
  readonly #own: TablePlace;
  /** The subjects of this node's uploads in progress. */
  readonly #uploading = new Set<string>();

  constructor(options: TableChunksOptions) {
    this.#options = options;
    this.#own = options.placeOf(options.group);
  }

  async list(): Promise<StoredTables> {
    const copies = await copiesIn(this.#own, "*");
    const idsOf = (some: readonly Copy[]): string[] => [...new Set(some.map(({ id }) => id))];
    return { all: idsOf(copies), complete: idsOf(copies.filter((copy) => copy.isComplete)) };
  }

  async upload(id: string, path: string): Promise<void> {
    const { chunks } = this.#own;
    for (let attempt = 1; !await this.#keepOneCopy(id); attempt++) {
      if (attempt > UPLOAD_ATTEMPTS) throw new Error("another node deleted the upload");
      using file = this.#options.open(path, "read");
      const source = { bytes: file.bytes, read: (into: Uint8Array) => file.read(into) };
      try {
        await this.#uploadCopy(id, source);
      } catch (error) {
        if (isFull(error)) throw new Error(`JetStream is full: ${messageOf(error)}`);
        if (attempt === UPLOAD_ATTEMPTS) throw error;
        chunks.jetStream.errors.report("upload a table's file", error);
        await sleep(RETRY_MS);
      }
    }
  }

  async download(id: string, path: string, group: number): Promise<void> {
    const place = this.#options.placeOf(group);
    const copy = (await copiesIn(place, id)).find(({ isComplete }) => isComplete);
    const lacking = new Error(`the stream ${place.chunks.stream} does not have it`);
    if (copy === undefined) throw lacking;
    const { subject, pieces } = copy;
    using file = this.#options.open(path, "write");
    let checksum = 0;
    let bytes = 0;
    let isIntact = false;
    const take = async (chunk: Uint8Array, index: number): Promise<void> => {
      if (index === pieces - 1) {
        isIntact = new TextDecoder().decode(chunk) === `${checksum}`;
        return;
      }
      checksum = crc32(chunk, checksum);
      bytes += chunk.length;
      if (bytes <= file.bytes) await file.write(chunk);
    };
    if (!await place.chunks.download(subject, { first: 1, pieces }, take, ALWAYS)) throw lacking;
    if (isIntact && bytes === file.bytes) return;
    // A node that has the file then uploads it again.
    await place.chunks.discard(subject);
    throw new Error(`its copy in the stream ${place.chunks.stream} was corrupt`);
  }

  async remove(ids: readonly string[]): Promise<void> {
    const { chunks, subject } = this.#own;
    for (const id of ids) await chunks.purge(`${subject}.${id}.>`);
  }

  async removeRemains(): Promise<void> {
    for (const { subject, isComplete } of await copiesIn(this.#own, "*")) {
      if (!isComplete && !this.#uploading.has(subject)) await this.#own.chunks.purge(subject);
    }
  }

  async #uploadCopy(id: string, source: ChunkSource): Promise<void> {
    const { chunks } = this.#own;
    const pieces = Math.ceil(source.bytes / chunks.chunkBytes) + 1;
    // A chunk of a failed attempt may still arrive, so each attempt has its own subject.
    const attempt = crypto.getRandomValues(new Uint8Array(4)).toHex();
    const subject = `${this.#own.subject}.${id}.${attempt}.${pieces}`;
    this.#uploading.add(subject);
    try {
      const { checksum } = await chunks.upload(subject, source, ALWAYS);
      const last = new TextEncoder().encode(`${checksum}`);
      await publish(chunks.jetStream, subject, last, PUBLISH_TIMEOUT_MS);
    } catch (error) {
      await chunks.discard(subject);
      throw error;
    } finally {
      this.#uploading.delete(subject);
    }
  }

  /** Returns whether the file has a complete copy, and then deletes all others. */
  async #keepOneCopy(id: string): Promise<boolean> {
    const copies = await copiesIn(this.#own, id);
    const kept = copies.find(({ isComplete }) => isComplete);
    if (kept === undefined) return false;
    for (const copy of copies) if (copy !== kept) await this.#own.chunks.discard(copy.subject);
    return true;
  }
}

/** They are sorted, so that all nodes choose the same one. `id` may be a wildcard. */
async function copiesIn({ chunks, subject }: TablePlace, id: string): Promise<Copy[]> {
  const counts = await chunks.count(`${subject}.${id}.>`);
  return Object.keys(counts).sort().map((subject) => {
    const [id, _attempt, count] = subject.split(".").slice(-3);
    return { id, subject, pieces: Number(count), isComplete: counts[subject] === Number(count) };
  });
}
