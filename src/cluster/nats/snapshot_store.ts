// Snapshots that every node of a group can load: pieces in a stream of their own beside the log.
//
// A snapshot is there once its note is: a last record that says where its pieces are, and what replay begins behind. It is
// read back before that, so that the log may be trimmed behind it.
import { headers, type NatsConnection } from "@nats-io/transport-node";
import { crc32 } from "node:zlib";
import { LOG_ANSWER_MS, SHELF_PIECES_UNDER_WAY } from "../../limits.ts";
import type { DiskFile } from "../../wal/disk/disk_seam.ts";
import type { CountedRecord } from "../replication/batch.ts";
import { decodeJson, encodeJson } from "../bigint_json.ts";
import type { LedgerEntry } from "../migration/slot_table.ts";
import {
  ask,
  fromBase64,
  type JetStreamAnswer,
  makeStream,
  StreamReading,
} from "./jetstream_log.ts";

export interface SnapshotNote {
  readonly id: string;
  /** Place of its first piece. */
  readonly first: number;
  readonly pieces: number;
  readonly bytes: number;
  readonly checksum: number;
  /** The file's own name, which has the sequence that its header says. */
  readonly name: string;
  /** What its maker remembered of the log; null: it is the beginning of all state after a renewal. */
  readonly records: readonly CountedRecord[] | null;
  readonly coveredBy: number;
  /** The group's slots at that place. */
  readonly slots?: readonly LedgerEntry[];
}

type Made = Pick<SnapshotNote, "id" | "name" | "records" | "coveredBy" | "slots">;

/** Under this name is the latest that belongs to the log; one of a renewal is under its own. */
const LATEST = "latest";
const PIECE_MS_MAX = 10_000;

export class SnapshotShelf {
  readonly #connection: NatsConnection;
  readonly #stream: string;
  readonly #subject: string;
  readonly #pieceBytes: number;

  constructor(connection: NatsConnection, stream: string, subject: string, pieceBytes: number) {
    this.#connection = connection;
    this.#stream = stream;
    this.#subject = subject;
    this.#pieceBytes = pieceBytes;
  }

  async open(): Promise<void> {
    await makeStream(this.#connection, this.#stream, `${this.#subject}.>`);
  }

  /** The latest snapshot, or the one that a renewal names; null: there is none. Throws if the servers do not answer. */
  async find(id = LATEST): Promise<SnapshotNote | null> {
    const body = { last_by_subj: `${this.#subject}.note.${id}` };
    const found = await ask<JetStreamAnswer & { message?: { data?: string } }>(
      this.#connection,
      `STREAM.MSG.GET.${this.#stream}`,
      body,
    );
    if (found.message?.data === undefined) return null;
    return decodeJson(fromBase64(found.message.data));
  }

  /** Keeps the file's bytes for all nodes. Throws if that fails at any point: then there is no such snapshot. */
  async put(file: DiskFile, made: Made): Promise<SnapshotNote> {
    const subject = `${this.#subject}.piece.${made.id}`, size = file.sizeBytes();
    const underWay: Promise<number>[] = [];
    let first = 0, pieces = 0, checksum = 0;
    const settle = async () => {
      const sequence = await underWay.shift()!;
      first ||= sequence;
    };
    for (let at = 0; at < size; at += this.#pieceBytes) {
      const bytes = new Uint8Array(Math.min(this.#pieceBytes, size - at));
      if (file.read(bytes, at) !== bytes.length) {
        throw new Error("the snapshot's file is shorter than it was");
      }
      checksum = crc32(bytes, checksum);
      pieces++;
      underWay.push(this.#publish(subject, bytes));
      // An error of a later one must not go unheard while an earlier one is awaited.
      underWay.at(-1)!.catch(() => {});
      if (underWay.length >= SHELF_PIECES_UNDER_WAY) await settle();
    }
    while (underWay.length > 0) await settle();
    const note: SnapshotNote = { ...made, first, pieces, bytes: size, checksum };
    await this.take(note, null);
    const place = made.records === null ? made.id : LATEST;
    await this.#publish(`${this.#subject}.note.${place}`, encodeJson(note));
    return note;
  }

  /** Reads a snapshot into a file, or only checks it. Throws if it is not whole, or the servers do not answer. */
  async take(note: SnapshotNote, into: DiskFile | null): Promise<void> {
    const subject = `${this.#subject}.piece.${note.id}`;
    const names = { stream: this.#stream, subject, from: note.first };
    const reading = new StreamReading(this.#connection, names);
    let at = 0, checksum = 0;
    try {
      for (let i = 0; i < note.pieces; i++) {
        const record = await reading.next();
        if (record === null) throw new Error("the reading of a snapshot was interrupted");
        checksum = crc32(record.bytes, checksum);
        into?.write(record.bytes, at);
        at += record.bytes.length;
      }
    } finally {
      reading.stop();
    }
    if (at !== note.bytes || checksum !== note.checksum) throw new Error("a snapshot is damaged");
  }

  /** Removes a snapshot that no node needs any more. */
  async drop({ id }: SnapshotNote): Promise<void> {
    const filter = `${this.#subject}.piece.${id}`;
    await ask(this.#connection, `STREAM.PURGE.${this.#stream}`, { filter });
  }

  async #publish(subject: string, bytes: Uint8Array): Promise<number> {
    const options = { headers: headers(), timeout: PIECE_MS_MAX + LOG_ANSWER_MS };
    const reply = await this.#connection.request(subject, bytes, options);
    const { error, seq } = reply.json<JetStreamAnswer & { seq?: number }>();
    if (error !== undefined || seq === undefined) {
      throw new Error(`JetStream takes no snapshot: ${error?.description}`);
    }
    return seq;
  }
}
