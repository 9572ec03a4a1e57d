// Long-running scripts and requests to kill them, in one shared page per worker. Short scripts are
// never listed.
import { WORKERS_MAX } from "../../config/flags.ts";

// Page layout: int32 kind, has-written flag, kill flag and length of the call; float64 start time
// in Unix ms; the call as JSON, with each argument in Latin-1.
const STATE_AT = 0;
const HAS_WRITTEN_AT = 1;
const KILL_REQUESTED_AT = 2;
const CALL_LENGTH_AT = 3;
const START_TIME_BYTE_OFFSET = 16;
const CALL_BYTE_OFFSET = 24;
const PAGE_BYTES = 4096;
export const SCRIPT_CALL_BYTES_MAX = PAGE_BYTES - CALL_BYTE_OFFSET;

const NOT_RUNNING = 0;
export const RUNNING_SCRIPT = 1;
export const RUNNING_FUNCTION = 2;

export function createLongScriptMemory(): SharedArrayBuffer {
  return new SharedArrayBuffer(WORKERS_MAX * PAGE_BYTES);
}

export interface LongScript {
  readonly worker: number;
  readonly kind: number;
  readonly hasWritten: boolean;
  readonly sinceMs: number;
  /** The command and its arguments, truncated if they are long. */
  readonly call: readonly string[];
}

export class LongScriptTable {
  readonly #words: Int32Array;
  readonly #numbers: Float64Array;
  readonly #bytes: Uint8Array;

  constructor(memory: SharedArrayBuffer) {
    this.#words = new Int32Array(memory);
    this.#numbers = new Float64Array(memory);
    this.#bytes = new Uint8Array(memory);
  }

  /** Lists the worker's script as long-running. Arguments are in Latin-1. */
  begin(worker: number, kind: number, sinceMs: number, call: readonly string[]): void {
    const at = worker * PAGE_BYTES, room = SCRIPT_CALL_BYTES_MAX;
    let count = call.length, text = encoder.encode(JSON.stringify(call));
    while (text.length > room) {
      text = encoder.encode(JSON.stringify(call.slice(0, count = count >> 1)));
    }
    this.#bytes.set(text, at + CALL_BYTE_OFFSET);
    this.#numbers[(at + START_TIME_BYTE_OFFSET) / 8] = sinceMs;
    this.#words[at / 4 + CALL_LENGTH_AT] = text.length;
    Atomics.store(this.#words, at / 4 + STATE_AT, kind);
  }

  /** Updates the has-written flag. Returns whether another worker has asked to kill the script. */
  note(worker: number, hasWritten: boolean): boolean {
    const at = worker * PAGE_BYTES / 4;
    Atomics.store(this.#words, at + HAS_WRITTEN_AT, hasWritten ? 1 : 0);
    return Atomics.load(this.#words, at + KILL_REQUESTED_AT) !== 0;
  }

  /** Removes the worker's script from the table. */
  clear(worker: number): void {
    const at = worker * PAGE_BYTES / 4;
    for (const word of [STATE_AT, HAS_WRITTEN_AT, KILL_REQUESTED_AT]) {
      Atomics.store(this.#words, at + word, 0);
    }
  }

  /** Whether any worker runs a long script, which may hold its shards for minutes. */
  hasAny(workerCount: number): boolean {
    return this.list(workerCount).length > 0;
  }

  list(workerCount: number): LongScript[] {
    const words = this.#words, found: LongScript[] = [];
    for (let worker = 0; worker < workerCount; worker++) {
      const start = worker * PAGE_BYTES, at = start / 4, kind = Atomics.load(words, at + STATE_AT);
      if (kind === NOT_RUNNING) continue;
      const from = start + CALL_BYTE_OFFSET,
        text = this.#bytes.slice(from, from + words[at + CALL_LENGTH_AT]);
      found.push({
        worker,
        kind,
        hasWritten: Atomics.load(words, at + HAS_WRITTEN_AT) !== 0,
        sinceMs: this.#numbers[(start + START_TIME_BYTE_OFFSET) / 8],
        call: parseCall(text),
      });
    }
    return found;
  }

  /** Asks the worker to kill its script. */
  end({ worker }: LongScript): void {
    Atomics.store(this.#words, worker * PAGE_BYTES / 4 + KILL_REQUESTED_AT, 1);
  }
}

/**
 * Parses a stored call. Returns an empty list if the text is torn, because another script has
 * started on that worker.
 */
function parseCall(text: Uint8Array): readonly string[] {
  try {
    return JSON.parse(decoder.decode(text));
  } catch {
    return [];
  }
}

const encoder = new TextEncoder();
const decoder = new TextDecoder();
