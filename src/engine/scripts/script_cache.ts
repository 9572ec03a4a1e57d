// A worker's compiled scripts, by text and by SHA-1. The sources are in a `StringTable` that all
// workers share, so this cache can be dropped at any time.
import { dataViewOf } from "../../bytes/pooled_arrays.ts";
import { sha1Hex } from "../../bytes/digest.ts";
import { SCRIPTS_COMPILED_BYTES_MAX, SCRIPTS_COMPILED_MAX } from "../../limits.ts";
import type { RequestBatch } from "../../protocol/request_batch.ts";
import type { Interpreter } from "../../scripts/interpreter.ts";
import { readScriptFlags, type ScriptFlags } from "../../scripts/script_flags.ts";
import {
  analyzeScript,
  type KeyRange,
  type ScriptAnalysis,
} from "../../scripts/script_analysis.ts";
import type { StringTable } from "../../store/store.ts";

const SHA1_CHARACTERS = 40;
/** Lowercases four hexadecimal digits at once. */
const LOWER_CASE_BITS = 0x20202020;
/**
 * A script is marked as used again only after this many changes of the shared table, because
 * marking takes the table's lock.
 */
const CHANGES_PER_TOUCH = 16;

export interface CachedScript {
  readonly sha1: string;
  /** The SHA-1's text as 32-bit words. */
  readonly sha1Words: Int32Array;
  readonly text: Uint8Array;
  readonly view: DataView;
  readonly flags: ScriptFlags;
  readonly analysis: ScriptAnalysis;
  /** The number of the compiled script in the interpreter. */
  readonly compiled: number;
  /** The table's change count when this worker last marked the script as used. */
  touchedAt: number;
}

export class ScriptCache {
  readonly #table: StringTable;
  readonly #rangeOf: (command: string) => KeyRange | null;
  readonly #bySha1 = new Map<number, CachedScript[]>();
  readonly #byText = new Map<number, CachedScript[]>();
  #count = 0;
  #textBytes = 0;
  #generation = 0;
  #interpreter: Interpreter | null = null;

  /** `rangeOf` returns the range of a command's key arguments, for `analyzeScript()`. */
  constructor(table: StringTable, rangeOf: (command: string) => KeyRange | null) {
    this.#table = table;
    this.#rangeOf = rangeOf;
  }

  /**
   * Drops the scripts that another interpreter compiled, or that are no longer in the table. Call
   * it before a lookup.
   */
  begin(interpreter: Interpreter): void {
    const { generation } = this.#table;
    if (this.#interpreter === interpreter && this.#generation === generation) return;
    this.reset(interpreter);
    this.#generation = generation;
  }

  /**
   * Returns the script whose SHA-1 is argument `at`, an error message, or null if it is unknown.
   */
  named(batch: RequestBatch, at: number): CachedScript | string | null {
    const start = batch.argStart[at], { view } = batch;
    if (batch.argEnd[at] - start !== SHA1_CHARACTERS) return null;
    const candidates = this.#bySha1.get(view.getInt32(start, true) | LOWER_CASE_BITS);
    if (candidates !== undefined) {
      for (const each of candidates) if (hasSha1(each, view, start)) return this.#markUsed(each);
    }
    const sha1 = decoder.decode(batch.bytes.slice(start, batch.argEnd[at])).toLowerCase();
    const text = this.#table.find(sha1);
    if (text === null) return null;
    this.#table.touch(sha1);
    return this.#compile(sha1, text);
  }

  /**
   * Returns the script in argument `at`, or an error message. New scripts are added to the table.
   */
  ofText(batch: RequestBatch, at: number): CachedScript | string {
    const start = batch.argStart[at], end = batch.argEnd[at];
    const candidates = this.#byText.get(hashText(batch.view, start, end));
    if (candidates !== undefined) {
      for (const each of candidates) {
        if (hasText(each.view, batch.view, start, end)) return this.#markUsed(each);
      }
    }
    const text = batch.bytes.slice(start, end), script = this.#compile(sha1Hex(text), text);
    // The script still runs if the table is full.
    if (typeof script !== "string" && !this.#table.touch(script.sha1)) {
      this.#table.put(script.sha1, text, true);
    }
    return script;
  }

  #markUsed(script: CachedScript): CachedScript {
    const { changes } = this.#table;
    if ((changes - script.touchedAt) >>> 0 >= CHANGES_PER_TOUCH) {
      script.touchedAt = changes;
      this.#table.touch(script.sha1);
    }
    return script;
  }

  #compile(sha1: string, text: Uint8Array): CachedScript | string {
    const flags = readScriptFlags(text);
    if (typeof flags === "string") return flags;
    const interpreter = this.#interpreter!;
    if (this.#count >= SCRIPTS_COMPILED_MAX || this.#textBytes > SCRIPTS_COMPILED_BYTES_MAX) {
      this.reset(interpreter);
    }
    const compiled = interpreter.compile(text.subarray(flags.codeStart));
    if (typeof compiled === "string") {
      return `Error compiling script (new function): ${compiled}`;
    }
    const sha1Words = new Int32Array(encoder.encode(sha1).buffer);
    const analysis = analyzeScript(
      decoder.decode(text.subarray(flags.codeStart)),
      this.#rangeOf,
    );
    const script: CachedScript = {
      sha1,
      sha1Words,
      text,
      view: dataViewOf(text),
      flags,
      analysis,
      compiled,
      touchedAt: this.#table.changes,
    };
    add(this.#bySha1, sha1Words[0], script);
    add(this.#byText, hashText(script.view, 0, text.length), script);
    this.#count++;
    this.#textBytes += text.length;
    return script;
  }

  /** Drops all compiled scripts. Later scripts are compiled by `interpreter`. */
  reset(interpreter: Interpreter | null): void {
    if (interpreter !== null && this.#interpreter === interpreter) {
      for (const candidates of this.#bySha1.values()) {
        for (const { compiled } of candidates) interpreter.drop(compiled);
      }
    }
    this.#interpreter = interpreter;
    this.#bySha1.clear();
    this.#byText.clear();
    this.#count = this.#textBytes = 0;
  }
}

function add(to: Map<number, CachedScript[]>, key: number, script: CachedScript): void {
  to.getOrInsert(key, []).push(script);
}

function hasSha1({ sha1Words }: CachedScript, view: DataView, start: number): boolean {
  for (let i = 0; i < sha1Words.length; i++) {
    if ((view.getInt32(start + i * 4, true) | LOWER_CASE_BITS) !== sha1Words[i]) return false;
  }
  return true;
}

/** Returns a fast hash of the text. Matches are compared in full, so collisions only cost time. */
function hashText(view: DataView, start: number, end: number): number {
  let hash = end - start;
  for (let at = start; at + 4 <= end; at += 4) {
    hash = Math.imul(hash ^ view.getInt32(at, true), 0x9e3779b1);
    hash ^= hash >>> 15;
  }
  // Generated scripts often differ only in their last bytes.
  for (let at = end - (end - start) % 4; at < end; at++) {
    hash = Math.imul(hash, 257) ^ view.getUint8(at);
  }
  return hash;
}

function hasText(text: DataView, view: DataView, start: number, end: number): boolean {
  const length = end - start;
  if (text.byteLength !== length) return false;
  let i = 0;
  for (; i + 4 <= length; i += 4) {
    if (text.getInt32(i, true) !== view.getInt32(start + i, true)) return false;
  }
  for (; i < length; i++) if (text.getUint8(i) !== view.getUint8(start + i)) return false;
  return true;
}

const encoder = new TextEncoder();
const decoder = new TextDecoder();
