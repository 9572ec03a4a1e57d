// One thread's share of a parallel snapshot load: the frames of the turns that it claims. It flags
// errors without describing them.
//
// Frames may be loaded in any order, because the WAL corrects every key that changed during the
// snapshot.
import type { DiskFile } from "../disk/disk_seam.ts";
import { FRAME_GROUPS, FRAME_SNAPSHOT_END } from "../files/frame.ts";
import { FrameFile } from "../files/frame_file.ts";
import { type GroupTarget, takeGroups } from "../files/frame_groups.ts";
import type { LoadTurns } from "./load_turns.ts";
import { SNAPSHOT_FRAME_BYTES } from "../../limits.ts";

/** The frames per turn: few, so that all threads finish at about the same time. */
const TURN_FRAMES = 4;
/** Holds the frames of one turn, with a margin because a frame may exceed its target size. */
const WINDOW_BYTES = TURN_FRAMES * SNAPSHOT_FRAME_BYTES * 1.25;

export class SnapshotShare {
  /** The number of records that this thread has loaded. */
  groups = 0;

  readonly #frames: FrameFile;
  readonly #target: GroupTarget;
  readonly #turns: LoadTurns;
  /** The index of the next frame in the file, and of the first frame after the current turn. */
  #index = 0;
  #turnEnd = 0;
  #endGroups = -1;

  constructor(file: DiskFile, segmentId: bigint, target: GroupTarget, turns: LoadTurns) {
    this.#frames = new FrameFile(file, segmentId, WINDOW_BYTES);
    this.#target = target;
    this.#turns = turns;
  }

  /** The current file offset. */
  get offset(): number {
    return this.#frames.offset;
  }

  /** Loads one frame. Returns false if none is left, or if any thread has hit an error. */
  step(): boolean {
    const frames = this.#frames;
    if (this.#turns.hasTrouble) return false;
    if (this.#index === this.#turnEnd) {
      const begin = this.#turns.take() * TURN_FRAMES;
      this.#turnEnd = begin + TURN_FRAMES;
      while (this.#index < begin) if (!this.#skip()) return false;
    }
    if (!frames.next()) return this.#trouble();
    if (frames.header.kind === FRAME_SNAPSHOT_END) {
      this.#endGroups = frames.header.firstSequence;
      return false;
    }
    const isTaken = frames.header.kind === FRAME_GROUPS &&
      takeGroups(frames, this.#target, 0) === null;
    if (!isTaken) return this.#trouble();
    this.#index++;
    this.groups += frames.header.groups;
    return true;
  }

  /** Returns the record count in the snapshot's end marker, or −1 if there is no valid marker. */
  groupsOfEnd(): number {
    const frames = this.#frames;
    if (this.#endGroups >= 0) return this.#endGroups;
    while (this.#skip());
    if (this.#turns.hasTrouble || !frames.next()) return -1;
    return frames.header.kind === FRAME_SNAPSHOT_END ? frames.header.firstSequence : -1;
  }

  /** Skips one frame. Returns false at the end marker or on an error. */
  #skip(): boolean {
    const header = this.#frames.peek();
    if (header === null) return this.#trouble();
    if (header.kind === FRAME_SNAPSHOT_END) return false;
    this.#frames.skip(header);
    this.#index++;
    return true;
  }

  #trouble(): false {
    this.#turns.trouble();
    return false;
  }
}
