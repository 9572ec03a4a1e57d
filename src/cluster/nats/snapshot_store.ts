// Stores a shard group's snapshots as chunks in a JetStream stream.
//
//   <subject>.piece.<id>     the chunks of a snapshot, in order
//   <subject>.note.latest    the manifest of the snapshot from which the log is replayed
//   <subject>.note.<id>      the manifest of a snapshot that a renewal claim names
//
// A snapshot exists once its manifest is published. The chunks are read back before that, so that
// the log can safely be trimmed. The stream also has the files of tables.
import { crc32 } from "node:zlib";
import type { DiskFile } from "../../wal/disk/disk_interface.ts";
import { decodeJson, encodeJson } from "../bigint_json.ts";
import {
  type CleanUpRules,
  type GivesWay,
  SnapshotCorrupt,
  type SnapshotPosition,
  StorageFull,
} from "../migration/group_snapshots.ts";
import { sleep } from "../../runtime/sleep.ts";
import {
  type ChunkStream,
  NEVER,
  PUBLISH_TIMEOUT_MS,
  RETRY_MS,
  type StoredChunks,
  UPLOAD_ATTEMPTS,
} from "./chunk_stream.ts";
import { messageOf } from "./error_log.ts";
import { CODE, hasCode, isFull, type JetStream, publish } from "./jetstream_api.ts";

export interface SnapshotManifest extends SnapshotPosition, StoredChunks {
  readonly id: string;
  /** The file name, which must match the sequence in the file's header. */
  readonly name: string;
}

type ManifestFields = Pick<SnapshotManifest, "id" | "name" | "records" | "coveredBy" | "slots">;

const LATEST = "latest";
const EXPECTED_SUBJECT_SEQUENCE = "Nats-Expected-Last-Subject-Sequence";

export class SnapshotStore {
  readonly #jetStream: JetStream;
  readonly #stream: string;
  readonly #subject: string;
  readonly #chunks: ChunkStream;
  readonly #restore: () => Promise<void>;
  /** The IDs of this node's uploads in progress. */
  readonly #uploading = new Set<string>();

  /** `restore` creates the stream again if it is lost. */
  constructor(chunks: ChunkStream, subject: string, restore: () => Promise<void>) {
    this.#jetStream = chunks.jetStream;
    this.#stream = chunks.stream;
    this.#subject = subject;
    this.#chunks = chunks;
    this.#restore = restore;
  }

  /** Finds the latest snapshot, or the one with this ID. */
  async find(id = LATEST): Promise<SnapshotManifest | null> {
    return (await this.#readManifest(id)).manifest;
  }

  /** Returns a number that changes whenever the latest manifest is published. */
  async version(): Promise<number> {
    return (await this.#readManifest(LATEST)).version;
  }

  async #readManifest(id: string): Promise<{ manifest: SnapshotManifest | null; version: number }> {
    const query = { last_by_subj: this.#noteSubject(id) };
    const read = () => this.#jetStream.manager.streams.getMessage(this.#stream, query);
    const message = await read().catch(async (error) => {
      if (!hasCode(error, CODE.streamNotFound)) throw error;
      await this.#restore();
      return await read();
    });
    return { manifest: message && decodeJson(message.data), version: message?.seq ?? 0 };
  }

  /**
   * Uploads a snapshot file. A snapshot with `records` becomes the latest only if `version()` still
   * returns `version`, so that a deposed primary cannot replace its successor's snapshot.
   */
  async upload(
    file: DiskFile,
    fields: ManifestFields,
    version: number,
    givesWay: GivesWay = NEVER,
  ): Promise<SnapshotManifest> {
    const read = (into: Uint8Array, offset: number): void => {
      if (file.read(into, offset) < into.length) throw new Error("the snapshot file is truncated");
    };
    const source = { bytes: file.sizeBytes(), read };
    for (let attempt = 1;; attempt++) {
      // A chunk of a failed attempt may still arrive, so each attempt has its own subject.
      const id = attempt === 1 ? fields.id : `${fields.id}-${attempt}`;
      this.#uploading.add(id);
      let isPublishing = false;
      try {
        const chunks = await this.#chunks.upload(this.#pieceSubject(id), source, givesWay);
        const manifest = { ...fields, id, ...chunks };
        await this.download(manifest, null, givesWay);
        isPublishing = true;
        if (fields.records === null) await this.#publish(this.#noteSubject(fields.id), manifest);
        else await this.#publishLatest(manifest, version);
        if (!await this.#chunks.hasAll(this.#pieceSubject(id), chunks.pieces)) {
          throw new Error("another node deleted the upload");
        }
        return manifest;
      } catch (error) {
        // After a timeout the manifest may exist, in which case its chunks must be kept.
        if (!isPublishing || isFull(error)) await this.#chunks.discard(this.#pieceSubject(id));
        if (isFull(error)) throw new StorageFull(`no space for a snapshot: ${messageOf(error)}`);
        if (isPublishing || attempt === UPLOAD_ATTEMPTS) throw error;
        this.#jetStream.errors.report("upload a snapshot", error);
        await sleep(RETRY_MS);
      } finally {
        this.#uploading.delete(id);
      }
    }
  }

  /**
   * Downloads a snapshot, or only verifies it if `into` is null. An interrupted download resumes.
   */
  async download(
    manifest: SnapshotManifest,
    into: DiskFile | null,
    givesWay: GivesWay = NEVER,
  ): Promise<void> {
    const damaged = (what: string): SnapshotCorrupt =>
      new SnapshotCorrupt(`the snapshot is ${what}`, manifest.records?.at(-1)?.sequence ?? 0);
    let at = 0;
    let checksum = 0;
    const take = (chunk: Uint8Array): void => {
      checksum = crc32(chunk, checksum);
      into?.write(chunk, at);
      at += chunk.length;
    };
    const subject = this.#pieceSubject(manifest.id);
    if (!await this.#chunks.download(subject, manifest, take, givesWay)) {
      throw damaged("incomplete");
    }
    if (at !== manifest.bytes || checksum !== manifest.checksum) throw damaged("corrupt");
  }

  /** Deletes what the latest snapshot does not need. */
  async cleanUp({ keepsRenewals, confirm }: CleanUpRules): Promise<void> {
    const counts = {
      ...await this.#chunks.count(this.#pieceSubject("*")),
      ...await this.#chunks.count(this.#noteSubject("*")),
    };
    const { manifest: latest, version } = await this.#readManifest(LATEST);
    const ids = [...this.#uploading, ...latest === null ? [] : [latest.id]];
    const kept = new Set([this.#noteSubject(LATEST), ...ids.map((id) => this.#pieceSubject(id))]);
    for (const subject of keepsRenewals ? Object.keys(counts) : []) {
      const id = subject.slice(subject.lastIndexOf(".") + 1);
      const renewal = subject === this.#noteSubject(id) ? await this.find(id) : null;
      if (renewal !== null) kept.add(subject).add(this.#pieceSubject(renewal.id));
    }
    const unused = Object.keys(counts).filter((subject) => !kept.has(subject));
    if (unused.length === 0 || !await confirm()) return;
    if (keepsRenewals) {
      // A deposed primary may still be uploading. Publishing the latest manifest again makes its
      // attempt to publish a manifest fail.
      await this.#publishLatest(latest, version).catch((error) => {
        if (!isFull(error)) throw error;
      });
    }
    const { streams } = this.#jetStream.manager;
    for (const filter of unused) await this.#chunks.purge(filter);
    await streams.purge(this.#stream, { filter: this.#noteSubject(LATEST), keep: 1 });
  }

  async deleteAll(): Promise<void> {
    await this.#jetStream.manager.streams.purge(this.#stream);
  }

  #publishLatest(manifest: SnapshotManifest | null, version: number): Promise<number> {
    return this.#publish(this.#noteSubject(LATEST), manifest, [EXPECTED_SUBJECT_SEQUENCE, version]);
  }

  #publish(subject: string, value: unknown, condition?: [string, number]): Promise<number> {
    return publish(this.#jetStream, subject, encodeJson(value), PUBLISH_TIMEOUT_MS, condition);
  }

  #pieceSubject(id: string): string {
    return `${this.#subject}.piece.${id}`;
  }

  #noteSubject(id: string): string {
    return `${this.#subject}.note.${id}`;
  }
}
