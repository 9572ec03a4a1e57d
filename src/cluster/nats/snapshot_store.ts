// Stores a shard group's snapshots as chunks in a JetStream stream.
//
//   <subject>.piece.<id>     the chunks of a snapshot, in order
//   <subject>.note.latest    the manifest of the snapshot from which the log is replayed
//   <subject>.note.<id>      the manifest of a snapshot that a renewal claim names
//
// A snapshot exists once its manifest is published. The chunks are read back before that, so that
// the log can safely be trimmed. They travel on a connection of their own.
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
import { Backoff } from "../../runtime/backoff.ts";
import { sleep } from "../../runtime/sleep.ts";
import { LARGE_BYTES_MIN } from "./buffer_garbage.ts";
import { messageOf } from "./error_log.ts";
import {
  CODE,
  hasCode,
  isFull,
  type JetStream,
  publish,
  type StreamNames,
} from "./jetstream_api.ts";
import { StreamConsumer } from "./stream_consumer.ts";

/** The chunks that are uploaded at once. */
const ROUND_CHUNKS = 8;

export interface SnapshotManifest extends SnapshotPosition {
  readonly id: string;
  /** The stream sequence of the first chunk. */
  readonly first: number;
  readonly pieces: number;
  readonly bytes: number;
  readonly checksum: number;
  /** The file name, which must match the sequence in the file's header. */
  readonly name: string;
}

type ManifestFields = Pick<SnapshotManifest, "id" | "name" | "records" | "coveredBy" | "slots">;
type StoredChunks = Pick<SnapshotManifest, "first" | "pieces" | "bytes" | "checksum">;

const NEVER: GivesWay = () => false;
const LATEST = "latest";
const EXPECTED_SUBJECT_SEQUENCE = "Nats-Expected-Last-Subject-Sequence";
const PUBLISH_TIMEOUT_MS = 10_000;
/** NATS 2.10 may place a consumer on a server that is down, and streams elect new leaders. */
const UPLOAD_ATTEMPTS = 3;
const DOWNLOAD_ATTEMPTS = 12;
const RETRY_MS = 200;

export class SnapshotStore {
  readonly #jetStream: JetStream;
  readonly #stream: string;
  readonly #subject: string;
  readonly #chunkBytes: number;
  readonly #restore: () => Promise<void>;
  /** The IDs of this node's uploads in progress. */
  readonly #uploading = new Set<string>();

  /** `restore` creates the stream again if it is lost. */
  constructor(
    jetStream: JetStream,
    { stream, subject }: StreamNames,
    chunkBytes: number,
    restore: () => Promise<void>,
  ) {
    this.#jetStream = jetStream;
    this.#stream = stream;
    this.#subject = subject;
    // Larger chunks would stop this thread for full garbage collections when they are read back.
    this.#chunkBytes = Math.min(chunkBytes, LARGE_BYTES_MIN - 1);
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
    for (let attempt = 1;; attempt++) {
      // A chunk of a failed attempt may still arrive, so each attempt has its own subject.
      const id = attempt === 1 ? fields.id : `${fields.id}-${attempt}`;
      this.#uploading.add(id);
      let isPublishing = false;
      try {
        const chunks = await this.#transfer(
          (jetStream) => this.#uploadChunks(jetStream, file, id, givesWay),
          NEVER,
        );
        const manifest = { ...fields, id, ...chunks };
        await this.download(manifest, null, givesWay);
        isPublishing = true;
        if (fields.records === null) await this.#publish(this.#noteSubject(fields.id), manifest);
        else await this.#publishLatest(manifest, version);
        if (!await this.#isComplete(manifest)) throw new Error("another node deleted the upload");
        return manifest;
      } catch (error) {
        // After a timeout the manifest may exist, in which case its chunks must be kept.
        if (!isPublishing || isFull(error)) await this.#deleteUpload(id);
        if (isFull(error)) throw new StorageFull(`no space for a snapshot: ${messageOf(error)}`);
        if (isPublishing || attempt === UPLOAD_ATTEMPTS) throw error;
        this.#jetStream.errors.report("upload a snapshot", error);
        await sleep(RETRY_MS);
      } finally {
        this.#uploading.delete(id);
      }
    }
  }

  #transfer<Result>(
    run: (jetStream: JetStream) => Promise<Result>,
    givesWay: GivesWay,
  ): Promise<Result> {
    const jetStream = this.#jetStream;
    return jetStream.transfer((connection) => run({ ...jetStream, connection }), givesWay);
  }

  async #uploadChunks(
    jetStream: JetStream,
    file: DiskFile,
    id: string,
    givesWay: GivesWay,
  ): Promise<StoredChunks> {
    const subject = this.#pieceSubject(id);
    const size = file.sizeBytes();
    const buffer = new Uint8Array(Math.min(size, ROUND_CHUNKS * this.#chunkBytes));
    const backoff = new Backoff();
    const stored = { first: 0, pieces: 0, bytes: size, checksum: 0 };
    for (let at = 0; at < size; at += buffer.length) {
      const bytes = buffer.subarray(0, size - at);
      if (file.read(bytes, at) !== bytes.length) throw new Error("the snapshot file is truncated");
      stored.checksum = crc32(bytes, stored.checksum);
      const sentAtMs = performance.now();
      const sequences = await this.#publishChunks(jetStream, subject, bytes);
      stored.first ||= sequences[0];
      stored.pieces += sequences.length;
      if (givesWay()) await backoff.restAfter(sentAtMs);
    }
    return stored;
  }

  /** Returns the chunks' sequences. Even if one fails, it waits for all. */
  async #publishChunks(
    jetStream: JetStream,
    subject: string,
    bytes: Uint8Array,
  ): Promise<number[]> {
    const sequences: Promise<number>[] = [];
    for (let at = 0; at < bytes.length; at += this.#chunkBytes) {
      const chunk = bytes.subarray(at, at + this.#chunkBytes);
      sequences.push(publish(jetStream, subject, chunk, PUBLISH_TIMEOUT_MS));
    }
    await Promise.allSettled(sequences);
    return Promise.all(sequences);
  }

  /**
   * Downloads a snapshot, or only verifies it if `into` is null. An interrupted download resumes.
   */
  async download(
    manifest: SnapshotManifest,
    into: DiskFile | null,
    givesWay: GivesWay = NEVER,
  ): Promise<void> {
    const names = { stream: this.#stream, subject: this.#pieceSubject(manifest.id) };
    const damaged = (what: string) =>
      new SnapshotCorrupt(`the snapshot is ${what}`, manifest.records?.at(-1)?.sequence ?? 0);
    let from = manifest.first, pieces = 0, at = 0, checksum = 0;
    for (let failures = 0; pieces < manifest.pieces; failures++) {
      if (failures === DOWNLOAD_ATTEMPTS) throw new Error("the snapshot download was interrupted");
      if (failures > 0) await sleep(RETRY_MS);
      if (!await this.#isComplete(manifest)) throw damaged("incomplete");
      await this.#transfer(async (jetStream) => {
        const consumer = new StreamConsumer(jetStream, { ...names, from, endsWhenIdle: true });
        try {
          for (; pieces < manifest.pieces; pieces++, failures = 0) {
            const record = await consumer.next();
            if (record === null) break;
            checksum = crc32(record.bytes, checksum);
            into?.write(record.bytes, at);
            at += record.bytes.length;
            from = record.sequence + 1;
          }
        } finally {
          consumer.stop();
        }
      }, givesWay);
    }
    if (at !== manifest.bytes || checksum !== manifest.checksum) throw damaged("corrupt");
  }

  /** Deletes what the latest snapshot does not need. */
  async cleanUp({ keepsRenewals, confirm }: CleanUpRules): Promise<void> {
    const counts = await this.#countMessages(`${this.#subject}.>`);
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
    for (const filter of unused) await streams.purge(this.#stream, { filter });
    await streams.purge(this.#stream, { filter: this.#noteSubject(LATEST), keep: 1 });
  }

  async deleteAll(): Promise<void> {
    await this.#jetStream.manager.streams.purge(this.#stream);
  }

  async #deleteUpload(id: string): Promise<void> {
    const { manager, errors } = this.#jetStream;
    await manager.streams.purge(this.#stream, { filter: this.#pieceSubject(id) })
      .catch((error) => errors.report("delete a failed upload", error));
  }

  async #isComplete({ id, pieces }: SnapshotManifest): Promise<boolean> {
    const subject = this.#pieceSubject(id);
    return (await this.#countMessages(subject))[subject] === pieces;
  }

  async #countMessages(filter: string): Promise<Record<string, number>> {
    const { streams } = this.#jetStream.manager;
    return (await streams.info(this.#stream, { subjects_filter: filter })).state.subjects ?? {};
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
