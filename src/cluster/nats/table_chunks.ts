// Stores the files of a shard group's tables in the stream of its snapshots.
//
//   <subject>.table.<id>.<attempt>.<count>   a file's chunks in order, and then its `Seal` as JSON
//
// A copy is complete if its subject has as many messages as it says. NATS keeps the bytes of deleted messages
// while they share a file with others, and these may be erased rows. So the chunks are encrypted, and the
// seal with their key is overwritten when the copy is deleted.
import { type Cipheriv, createCipheriv } from "node:crypto";
import { crc32 } from "node:zlib";
import type { StoredMsg } from "@nats-io/jetstream";
import type { StoredTables } from "../../process/cluster_requests.ts";
import { sleep } from "../../runtime/sleep.ts";
import { decodeJson, encodeJson } from "../bigint_json.ts";
import type { GivesWay, GroupTables } from "../migration/group_snapshots.ts";
import { type ChunkStream, PUBLISH_TIMEOUT_MS, RETRY_MS, UPLOAD_ATTEMPTS } from "./chunk_stream.ts";
import { messageOf } from "./error_log.ts";
import { isFull, publish } from "./jetstream_api.ts";

const KEY_BYTES = 16;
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

interface Seal {
  /** The CRC-32 of the encrypted chunks. */
  readonly checksum: number;
  /** The key for AES-128 in counter mode, in hexadecimal digits. */
  readonly key: string;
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
      try {
        await this.#uploadCopy(id, file);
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
    const message = await lastMessageOf(place, subject);
    if (message === null) throw lacking;
    const seal = decodeJson<Seal>(message.data);
    const cipher = cipherOf(seal.key);
    using file = this.#options.open(path, "write");
    let checksum = 0;
    let bytes = 0;
    const take = async (chunk: Uint8Array, index: number): Promise<void> => {
      if (index === pieces - 1) return;
      checksum = crc32(chunk, checksum);
      bytes += chunk.length;
      chunk.set(cipher.update(chunk));
      if (bytes <= file.bytes) await file.write(chunk);
    };
    if (!await place.chunks.download(subject, { first: 1, pieces }, take, ALWAYS)) throw lacking;
    if (checksum === seal.checksum && bytes === file.bytes) return;
    // A node that has the file then uploads it again.
    await deleteCopy(place, copy);
    throw new Error(`its copy in the stream ${place.chunks.stream} was corrupt`);
  }

  async remove(id: string): Promise<void> {
    for (const copy of await copiesIn(this.#own, id)) await deleteCopy(this.#own, copy);
  }

  async removeRemains(): Promise<void> {
    for (const { subject, isComplete } of await copiesIn(this.#own, "*")) {
      if (!isComplete && !this.#uploading.has(subject)) await this.#own.chunks.purge(subject);
    }
  }

  async #uploadCopy(id: string, file: SequentialFile): Promise<void> {
    const { chunks } = this.#own;
    const pieces = Math.ceil(file.bytes / chunks.chunkBytes) + 1;
    // A chunk of a failed attempt may still arrive, so each attempt has its own subject.
    const attempt = crypto.getRandomValues(new Uint8Array(4)).toHex();
    const subject = `${this.#own.subject}.${id}.${attempt}.${pieces}`;
    const key = crypto.getRandomValues(new Uint8Array(KEY_BYTES)).toHex();
    const cipher = cipherOf(key);
    const read = async (into: Uint8Array): Promise<void> => {
      await file.read(into);
      // Each result is a new buffer, which must not be large.
      for (let at = 0; at < into.length; at += chunks.chunkBytes) {
        into.set(cipher.update(into.subarray(at, at + chunks.chunkBytes)), at);
      }
    };
    this.#uploading.add(subject);
    try {
      const { checksum } = await chunks.upload(subject, { bytes: file.bytes, read }, ALWAYS);
      const seal: Seal = { checksum, key };
      await publish(chunks.jetStream, subject, encodeJson(seal), PUBLISH_TIMEOUT_MS);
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
    for (const copy of copies) if (copy !== kept) await deleteCopy(this.#own, copy);
    return true;
  }
}

/** It both encrypts and decrypts. Each key is used for one file, so the counter may start at zero. */
function cipherOf(key: string): Cipheriv {
  return createCipheriv("aes-128-ctr", Uint8Array.fromHex(key), new Uint8Array(KEY_BYTES));
}

function lastMessageOf({ chunks }: TablePlace, subject: string): Promise<StoredMsg | null> {
  return chunks.jetStream.manager.streams.getMessage(chunks.stream, { last_by_subj: subject });
}

async function deleteCopy(place: TablePlace, { subject, isComplete }: Copy): Promise<void> {
  const { chunks } = place;
  const { manager, errors } = chunks.jetStream;
  const seal = isComplete ? await lastMessageOf(place, subject) : null;
  if (seal !== null) {
    await manager.streams.deleteMessage(chunks.stream, seal.seq, true)
      .catch((error) => errors.report("overwrite the key of a deleted table's file", error));
  }
  await chunks.purge(subject);
}

/** They are sorted, so that all nodes choose the same one. `id` may be a wildcard. */
async function copiesIn({ chunks, subject }: TablePlace, id: string): Promise<Copy[]> {
  const counts = await chunks.count(`${subject}.${id}.>`);
  return Object.keys(counts).sort().map((subject) => {
    const [id, _attempt, count] = subject.split(".").slice(-3);
    return { id, subject, pieces: Number(count), isComplete: counts[subject] === Number(count) };
  });
}
