// Moves files to and from a JetStream stream in chunks, which travel on a connection of their own.
// Each upload has its own subject.
import { crc32 } from "node:zlib";
import { freeMessage } from "../../bytes/mapped_bytes.ts";
import { Backoff } from "../../runtime/backoff.ts";
import { sleep } from "../../runtime/sleep.ts";
import type { GivesWay } from "../migration/group_snapshots.ts";
import { LARGE_BYTES_MIN } from "./buffer_garbage.ts";
import { type JetStream, publish } from "./jetstream_api.ts";
import { StreamConsumer } from "./stream_consumer.ts";

export const PUBLISH_TIMEOUT_MS = 10_000;
/** NATS 2.10 may place a consumer on a server that is down, and streams elect new leaders. */
export const UPLOAD_ATTEMPTS = 3;
export const RETRY_MS = 200;
export const NEVER: GivesWay = () => false;
const DOWNLOAD_ATTEMPTS = 12;
/** The chunks that are uploaded at once. */
const ROUND_CHUNKS = 8;
/** NATS locks the stream while it reads all that one purge deletes. */
const PURGE_BYTES = 16 * 2 ** 20;

export interface ChunkSource {
  readonly bytes: number;
  /** Fills `into`, or throws. The calls are in order. */
  read(into: Uint8Array, offset: number): void | Promise<void>;
}

export interface ChunkRange {
  /** The stream sequence of the first chunk, or a lower one. */
  readonly first: number;
  readonly pieces: number;
}

export interface StoredChunks extends ChunkRange {
  readonly bytes: number;
  readonly checksum: number;
}

export class ChunkStream {
  readonly chunkBytes: number;

  constructor(readonly jetStream: JetStream, readonly stream: string, chunkBytesMax: number) {
    // Larger chunks would stop this thread for full garbage collections when they are read back.
    this.chunkBytes = Math.min(chunkBytesMax, LARGE_BYTES_MIN - 1);
  }

  /** Throws on failure, and then leaves the stored chunks to `discard()`. */
  upload(subject: string, source: ChunkSource, givesWay: GivesWay): Promise<StoredChunks> {
    return this.#transfer(async (jetStream) => {
      const buffer = new Uint8Array(Math.min(source.bytes, ROUND_CHUNKS * this.chunkBytes));
      const backoff = new Backoff();
      const stored = { first: 0, pieces: 0, bytes: source.bytes, checksum: 0 };
      for (let at = 0; at < source.bytes; at += buffer.length) {
        const bytes = buffer.subarray(0, source.bytes - at);
        await source.read(bytes, at);
        stored.checksum = crc32(bytes, stored.checksum);
        const sentAtMs = performance.now();
        const sequences = await this.#publishChunks(jetStream, subject, bytes);
        stored.first ||= sequences[0];
        stored.pieces += sequences.length;
        if (givesWay()) await backoff.restAfter(sentAtMs);
      }
      return stored;
    }, NEVER);
  }

  /** Lends each chunk to `take`, and resumes after an interruption. Returns false if chunks are missing. */
  async download(
    subject: string,
    { first, pieces }: ChunkRange,
    take: (chunk: Uint8Array, index: number) => void | Promise<void>,
    givesWay: GivesWay,
  ): Promise<boolean> {
    const { stream } = this;
    let from = first;
    let index = 0;
    for (let failures = 0; index < pieces; failures++) {
      if (failures === DOWNLOAD_ATTEMPTS) throw new Error("the download was interrupted");
      if (failures > 0) await sleep(RETRY_MS);
      if (!await this.hasAll(subject, pieces)) return false;
      await this.#transfer(async (jetStream) => {
        const consumer = new StreamConsumer(jetStream, { stream, subject, from, isTransfer: true });
        try {
          for (; index < pieces; index++) {
            const record = await consumer.next();
            if (record === null) break;
            await take(record.bytes, index);
            freeMessage(record.bytes);
            from = record.sequence + 1;
            failures = 0;
          }
        } finally {
          consumer.stop();
        }
      }, givesWay);
    }
    return true;
  }

  async hasAll(subject: string, pieces: number): Promise<boolean> {
    return (await this.count(subject))[subject] === pieces;
  }

  /** Returns the number of messages of each subject that matches. */
  async count(filter: string): Promise<Record<string, number>> {
    const { streams } = this.jetStream.manager;
    return (await streams.info(this.stream, { subjects_filter: filter })).state.subjects ?? {};
  }

  /** Deletes the messages that match, the oldest first, in steps between which NATS serves others. */
  async purge(filter: string): Promise<void> {
    const { streams } = this.jetStream.manager;
    const stepCount = Math.ceil(PURGE_BYTES / this.chunkBytes);
    const count = Object.values(await this.count(filter)).reduce((sum, each) => sum + each, 0);
    const backoff = new Backoff();
    // A limit by sequence would not do, because NATS then still reads the later blocks.
    for (let keep = count - stepCount; keep > 0; keep -= stepCount) {
      const startMs = performance.now();
      await streams.purge(this.stream, { filter, keep });
      await backoff.restAfter(startMs);
    }
    await streams.purge(this.stream, { filter });
  }

  /** Like `purge()`, but it only logs a failure. */
  discard(subject: string): Promise<void> {
    return this.purge(subject)
      .catch((error) => this.jetStream.errors.report("delete a failed upload", error));
  }

  #transfer<Result>(
    run: (jetStream: JetStream) => Promise<Result>,
    givesWay: GivesWay,
  ): Promise<Result> {
    const { jetStream } = this;
    return jetStream.transfer((connection) => run({ ...jetStream, connection }), givesWay);
  }

  /** Returns the chunks' sequences. Even if one fails, it waits for all. */
  async #publishChunks(
    jetStream: JetStream,
    subject: string,
    bytes: Uint8Array,
  ): Promise<number[]> {
    const sequences: Promise<number>[] = [];
    for (let at = 0; at < bytes.length; at += this.chunkBytes) {
      const chunk = bytes.subarray(at, at + this.chunkBytes);
      sequences.push(publish(jetStream, subject, chunk, PUBLISH_TIMEOUT_MS));
    }
    await Promise.allSettled(sequences);
    return Promise.all(sequences);
  }
}
