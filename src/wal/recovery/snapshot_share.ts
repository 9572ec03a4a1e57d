// One thread's share of a parallel snapshot load. The thread repeatedly claims a turn, which is a
// few consecutive frames, and loads them. It flags errors without describing them.
//
// Frames may be loaded in any order, because the WAL corrects every key that changed during the
// snapshot.
import type { DiskFile } from "../disk/disk_interface.ts";
import { FRAME_RECORDS, FRAME_SNAPSHOT_END } from "../files/frame.ts";
import { FrameReader } from "../files/frame_reader.ts";
import { applyRecords, type RecordTarget } from "../files/frame_records.ts";
import type { ParallelLoad } from "./parallel_load.ts";
import { SNAPSHOT_FRAME_BYTES } from "../../limits.ts";

/** The frames per turn: few, so that all threads finish at about the same time. */
const FRAMES_PER_TURN = 4;
/** The read buffer's size: one turn, plus a margin because a frame may exceed its target size. */
const WINDOW_BYTES = FRAMES_PER_TURN * SNAPSHOT_FRAME_BYTES * 1.25;

export class SnapshotShare {
  /** The number of records that this thread has loaded. */
  records = 0;

  readonly #frames: FrameReader;
  readonly #target: RecordTarget;
  readonly #parallel: ParallelLoad;
  /** The index of the next frame in the file, and of the first frame after the current turn. */
  #index = 0;
  #turnEnd = 0;
  #declaredRecords = -1;

  constructor(file: DiskFile, segmentId: bigint, target: RecordTarget, parallel: ParallelLoad) {
    this.#frames = new FrameReader(file, segmentId, WINDOW_BYTES);
    this.#target = target;
    this.#parallel = parallel;
  }

  /** The current file offset. */
  get offset(): number {
    return this.#frames.offset;
  }

  /** Loads one frame. Returns false if none is left, or if any thread has hit an error. */
  step(): boolean {
    const frames = this.#frames;
    if (this.#parallel.hasError) return false;
    if (this.#index === this.#turnEnd) {
      const begin = this.#parallel.claimTurn() * FRAMES_PER_TURN;
      this.#turnEnd = begin + FRAMES_PER_TURN;
      while (this.#index < begin) if (!this.#skip()) return false;
    }
    if (!frames.next()) return this.#fail();
    if (frames.header.kind === FRAME_SNAPSHOT_END) {
      this.#declaredRecords = frames.header.firstSequence;
      return false;
    }
    const isApplied = frames.header.kind === FRAME_RECORDS &&
      applyRecords(frames, this.#target, 0) === null;
    if (!isApplied) return this.#fail();
    this.#index++;
    this.records += frames.header.records;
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
    this.#index++;
    return true;
  }

  #fail(): false {
    this.#parallel.flagError();
    return false;
  }
}
