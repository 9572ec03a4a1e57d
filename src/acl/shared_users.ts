// The shared memory that holds the rules of all users as text.
import { SharedText } from "../runtime/shared_text.ts";

/** Address space for several hundred thousand users. Pages become resident as they are used. */
const MEMORY_BYTES = 67_108_864;
/** The offset of the rules' text. The counter for ACL LOG entry IDs precedes it. */
const TEXT_START = 64;

/** Creates the shared memory with the initial rules. Throws a RangeError if they are too long. */
export function createUsersMemory(text: string): SharedArrayBuffer {
  const memory = new SharedArrayBuffer(MEMORY_BYTES);
  if (!new SharedUsers(memory).change(() => text)) {
    throw new RangeError(`Cannot store users: their rules exceed ${MEMORY_BYTES} bytes`);
  }
  return memory;
}

/** One thread's view of the shared rules. */
export class SharedUsers extends SharedText {
  readonly #nextDenialId: Int32Array;

  constructor(memory: SharedArrayBuffer) {
    super(memory, TEXT_START, memory.byteLength - TEXT_START);
    this.#nextDenialId = new Int32Array(memory, 0, 1);
  }

  /** Whether the text has been replaced since it was first stored. */
  get isChanged(): boolean {
    return this.version > 1;
  }

  /** Returns the `entry-id` for a new ACL LOG entry. */
  takeDenialId(): number {
    return Atomics.add(this.#nextDenialId, 0, 1) >>> 0;
  }
}
