// One thread's share of a parallel snapshot load. The thread repeatedly claims a turn, which is a
// few consecutive frames, and loads them. It flags errors without describing them.
//
// Frames may be loaded in any order, because the WAL corrects every key that changed during the
// snapshot. But a turn lasts to the end of a large collection: threads that share one only compete
// for its lock, and are slower than a single thread.
import { latin1 } from "../../bytes/latin1.ts";
import { EffectReader } from "../encoding/effect_reader.ts";
import { RECORD_HEADER_BYTES } from "../record.ts";
import type { DiskFile } from "../disk/disk_interface.ts";
import { FRAME_HEADER_BYTES, FRAME_RECORDS, FRAME_SNAPSHOT_END } from "../files/frame.ts";
import { FrameReader } from "../files/frame_reader.ts";
import { applyRecords, type RecordTarget } from "../files/frame_records.ts";
import type { ParallelLoad } from "./parallel_load.ts";
import { SNAPSHOT_FRAME_BYTES } from "../../limits.ts";

/** The frames per turn: few, so that all threads finish at about the same time. */
const FRAMES_PER_TURN = 4;
/** The read buffer's size: one turn, plus a margin because a frame may exceed its target size. */
const WINDOW_BYTES = FRAMES_PER_TURN * SNAPSHOT_FRAME_BYTES * 1.25;
/** How much of a frame is read to find its first key. A longer key does not extend a turn. */
const PREVIEW_BYTES = 1024;

export class SnapshotShare {
  readonly #file: DiskFile;
  readonly #frames: FrameReader;
  readonly #target: RecordTarget;
  readonly #parallel: ParallelLoad;
  readonly #preview = new Uint8Array(PREVIEW_BYTES);
  readonly #previewReader = new EffectReader(this.#preview);
  /** The next frame's index in its turn, and that turn. All threads number the turns alike. */
  #index = 0;
  #turn = 0;
  #claimedTurn = -1;
  /** The first key of the previous frame, if a turn could end with it. */
  #lastKey: string | null = null;
  #declaredRecords = -1;

  constructor(file: DiskFile, segmentId: bigint, target: RecordTarget, parallel: ParallelLoad) {
    this.#file = file;
    this.#frames = new FrameReader(file, segmentId, WINDOW_BYTES);
    this.#target = target;
    this.#parallel = parallel;
  }

  /** Adds the frame that `step()` loaded to the progress of all threads. */
  countFrame(): void {
    const { records, payloadBytes } = this.#frames.header;
    this.#parallel.addProgress(records, payloadBytes);
  }

  /** Loads one frame. Returns false if none is left, or if any thread has hit an error. */
  step(): boolean {
    const frames = this.#frames;
    if (this.#parallel.hasError) return false;
    if (this.#turn > this.#claimedTurn) {
      this.#claimedTurn = this.#parallel.claimTurn();
      while (this.#turn < this.#claimedTurn) if (!this.#skip()) return false;
    }
    if (!frames.next()) return this.#fail();
    if (frames.header.kind === FRAME_SNAPSHOT_END) {
      this.#declaredRecords = frames.header.firstSequence;
      return false;
    }
    const isApplied = frames.header.kind === FRAME_RECORDS &&
      applyRecords(frames, this.#target, 0) === null;
    if (!isApplied) return this.#fail();
    this.#advance();
    return true;
  }

  /** Returns the record count in the snapshot's end marker, or −1 if there is no valid marker. */
  declaredRecords(): number {
    const frames = this.#frames;
    if (this.#declaredRecords >= 0) return this.#declaredRecords;
    while (this.#skip());
    if (this.#parallel.hasError || !frames.next()) return -1;
    return frames.header.kind === FRAME_SNAPSHOT_END ? frames.header.firstSequence : -1;
  }

  /** Skips one frame. Returns false at the end marker or on an error. */
  #skip(): boolean {
    const header = this.#frames.peek();
    if (header === null) return this.#fail();
    if (header.kind === FRAME_SNAPSHOT_END) return false;
    this.#frames.skip(header);
    this.#advance();
    return true;
  }

  #advance(): void {
    this.#index++;
    if (this.#index < FRAMES_PER_TURN - 1) return;
    const key = this.#nextKey();
    if (this.#index >= FRAMES_PER_TURN && (key === null || key !== this.#lastKey)) {
      this.#turn++;
      this.#index = 0;
    }
    this.#lastKey = key;
  }

  /** Returns the next frame's first effect up to the end of its key, unverified, or null. */
  #nextKey(): string | null {
    const reader = this.#previewReader;
    const offset = this.#frames.nextOffset + FRAME_HEADER_BYTES + RECORD_HEADER_BYTES;
    if (!reader.readUpToKey(0, this.#file.read(this.#preview, offset))) return null;
    return latin1(this.#preview.subarray(0, reader.keyEnd));
  }

  #fail(): false {
    this.#parallel.flagError();
    return false;
  }
}
