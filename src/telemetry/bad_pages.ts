// The damaged pages that have been found in the files of tables, for all workers.
import { SharedText } from "../runtime/shared_text.ts";

/** It holds over a thousand files with the longest names. Further ones go uncounted. */
const TEXT_BYTES = 2 ** 18;

export function createBadPagesMemory(): SharedArrayBuffer {
  return new SharedArrayBuffer(TEXT_BYTES);
}

export class SharedBadPages {
  readonly #text: SharedText;
  #version: number = 0;
  #counts: ReadonlyMap<string, number> = new Map();

  constructor(memory: SharedArrayBuffer) {
    this.#text = new SharedText(memory, 0, memory.byteLength);
  }

  /** Returns the counts by the files' names. None is 0. */
  read(): ReadonlyMap<string, number> {
    if (this.#text.version === this.#version) return this.#counts;
    const { text, version } = this.#text.read();
    this.#version = version;
    this.#counts = countsIn(text);
    return this.#counts;
  }

  set(fileName: string, count: number): void {
    if ((this.read().get(fileName) ?? 0) === count) return;
    this.#text.change((text) => {
      const counts = countsIn(text).set(fileName, count);
      return JSON.stringify([...counts].filter(([, each]) => each > 0));
    });
  }
}

function countsIn(text: string): Map<string, number> {
  return new Map(JSON.parse(text || "[]"));
}
