// Long-running scripts and requests to kill them, in one shared page per worker. Short scripts are
// never listed.
import { WORKERS_MAX } from "../../config/flags.ts";

// Page layout: int32 kind, has-written flag, kill flag and length of the call; float64 start time
// in Unix ms; the call as JSON, with each argument in Latin-1.
const STATE = 0;
const WRITTEN = 1;
const KILL_REQUESTED = 2;
const CALL_LENGTH = 3;
const SINCE_BYTES = 16;
const CALL_BYTES = 24;
const PAGE_BYTES = 4096;
export const SCRIPT_CALL_BYTES_MAX = PAGE_BYTES - CALL_BYTES;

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
    this.#bytes.set(text, at + CALL_BYTES);
    this.#numbers[(at + SINCE_BYTES) / 8] = sinceMs;
    this.#words[at / 4 + CALL_LENGTH] = text.length;
    Atomics.store(this.#words, at / 4 + STATE, kind);
  }

  /** Updates the has-written flag. Returns whether another worker has asked to kill the script. */
  note(worker: number, hasWritten: boolean): boolean {
    const at = worker * PAGE_BYTES / 4;
    Atomics.store(this.#words, at + WRITTEN, hasWritten ? 1 : 0);
    return Atomics.load(this.#words, at + KILL_REQUESTED) !== 0;
  }

  /** Removes the worker's script from the table. */
  clear(worker: number): void {
    const at = worker * PAGE_BYTES / 4;
    for (const word of [STATE, WRITTEN, KILL_REQUESTED]) Atomics.store(this.#words, at + word, 0);
  }

  list(): LongScript[] {
    const words = this.#words, found: LongScript[] = [];
    for (let worker = 0; worker < WORKERS_MAX; worker++) {
      const start = worker * PAGE_BYTES, at = start / 4, kind = Atomics.load(words, at + STATE);
      if (kind === NOT_RUNNING) continue;
      const from = start + CALL_BYTES,
        text = this.#bytes.slice(from, from + words[at + CALL_LENGTH]);
      found.push({
        worker,
        kind,
        hasWritten: Atomics.load(words, at + WRITTEN) !== 0,
        sinceMs: this.#numbers[(start + SINCE_BYTES) / 8],
        call: parseCall(text),
      });
    }
    return found;
  }

  /** Asks the worker to kill its script. */
  end({ worker }: LongScript): void {
    Atomics.store(this.#words, worker * PAGE_BYTES / 4 + KILL_REQUESTED, 1);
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
