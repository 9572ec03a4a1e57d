// Stores a shard group's snapshots as chunks in a JetStream stream.
//
// A snapshot exists once its manifest is published. The chunks are read back before that, so that
// the log can safely be trimmed.
import { headers, type NatsConnection } from "@nats-io/transport-node";
import { crc32 } from "node:zlib";
import { LOG_ANSWER_MS, SHELF_PIECES_UNDER_WAY } from "../../limits.ts";
import type { DiskFile } from "../../wal/disk/disk_seam.ts";
import type { CommittedRecord } from "../replication/batch.ts";
import { decodeJson, encodeJson } from "../bigint_json.ts";
import type { SlotTableEntry } from "../migration/slot_table.ts";
import { ensureStream, type JetStreamResponse, requestApi } from "./jetstream_api.ts";
import { StreamConsumer } from "./stream_consumer.ts";

export interface SnapshotManifest {
  readonly id: string;
  /** The stream sequence of the first chunk. */
  readonly first: number;
  readonly pieces: number;
  readonly bytes: number;
  readonly checksum: number;
  /** The file name, which must match the sequence in the file's header. */
  readonly name: string;
  /** The primary's log history; null if the state restarts from this snapshot. */
  readonly records: readonly CommittedRecord[] | null;
  readonly coveredBy: number;
  /** The slot table at the last of `records`. */
  readonly slots?: readonly SlotTableEntry[];
}

type ManifestFields = Pick<SnapshotManifest, "id" | "name" | "records" | "coveredBy" | "slots">;

/** The manifest name of the log's latest snapshot. Others are stored under their ID. */
const LATEST = "latest";
const CHUNK_MS_MAX = 10_000;

export class SnapshotStore {
  readonly #connection: NatsConnection;
  readonly #stream: string;
  readonly #subject: string;
  readonly #chunkBytes: number;

  constructor(connection: NatsConnection, stream: string, subject: string, chunkBytes: number) {
    this.#connection = connection;
    this.#stream = stream;
    this.#subject = subject;
    this.#chunkBytes = chunkBytes;
  }

  async open(): Promise<void> {
    await ensureStream(this.#connection, this.#stream, `${this.#subject}.>`);
  }

  /** Finds the latest snapshot, or the one with this ID. Throws on a timeout. */
  async find(id = LATEST): Promise<SnapshotManifest | null> {
    const body = { last_by_subj: `${this.#subject}.note.${id}` };
    const found = await requestApi<JetStreamResponse & { message?: { data?: string } }>(
      this.#connection,
      `STREAM.MSG.GET.${this.#stream}`,
      body,
    );
    if (found.message?.data === undefined) return null;
    return decodeJson(Uint8Array.fromBase64(found.message.data));
  }

  /** Uploads a file. If it throws, the snapshot does not exist. */
  async upload(file: DiskFile, fields: ManifestFields): Promise<SnapshotManifest> {
    const subject = `${this.#subject}.piece.${fields.id}`, size = file.sizeBytes();
    const inFlight: Promise<number>[] = [];
    let first = 0, pieces = 0, checksum = 0;
    const settle = async () => {
      const sequence = await inFlight.shift()!;
      first ||= sequence;
    };
    for (let at = 0; at < size; at += this.#chunkBytes) {
      const bytes = new Uint8Array(Math.min(this.#chunkBytes, size - at));
      if (file.read(bytes, at) !== bytes.length) {
        throw new Error("the snapshot file was truncated");
      }
      checksum = crc32(bytes, checksum);
      pieces++;
      inFlight.push(this.#publish(subject, bytes));
      // Prevents an unhandled rejection while an earlier chunk is awaited.
      inFlight.at(-1)!.catch(() => {});
      if (inFlight.length >= SHELF_PIECES_UNDER_WAY) await settle();
    }
    while (inFlight.length > 0) await settle();
    const manifest: SnapshotManifest = { ...fields, first, pieces, bytes: size, checksum };
    await this.download(manifest, null);
    const name = fields.records === null ? fields.id : LATEST;
    await this.#publish(`${this.#subject}.note.${name}`, encodeJson(manifest));
    return manifest;
  }

  /** Downloads a snapshot, or only verifies it. Throws on corruption or a timeout. */
  async download(manifest: SnapshotManifest, into: DiskFile | null): Promise<void> {
    const subject = `${this.#subject}.piece.${manifest.id}`;
    const names = { stream: this.#stream, subject, from: manifest.first };
    const consumer = new StreamConsumer(this.#connection, names);
    let at = 0, checksum = 0;
    try {
      for (let i = 0; i < manifest.pieces; i++) {
        const record = await consumer.next();
        if (record === null) throw new Error("the snapshot download was interrupted");
        checksum = crc32(record.bytes, checksum);
        into?.write(record.bytes, at);
        at += record.bytes.length;
      }
    } finally {
      consumer.stop();
    }
    if (at !== manifest.bytes || checksum !== manifest.checksum) {
      throw new Error("a snapshot is damaged");
    }
  }

  /** Deletes a snapshot's chunks. */
  async drop({ id }: SnapshotManifest): Promise<void> {
    const filter = `${this.#subject}.piece.${id}`;
    await requestApi(this.#connection, `STREAM.PURGE.${this.#stream}`, { filter });
  }

  async #publish(subject: string, bytes: Uint8Array): Promise<number> {
    const options = { headers: headers(), timeout: CHUNK_MS_MAX + LOG_ANSWER_MS };
    const reply = await this.#connection.request(subject, bytes, options);
    const { error, seq } = reply.json<JetStreamResponse & { seq?: number }>();
    if (error !== undefined || seq === undefined) {
      throw new Error(`JetStream rejects the snapshot: ${error?.description}`);
    }
    return seq;
  }
}
