// A growable buffer for building a Lua string. Exceeding the Lua memory limit raises a Lua error.
import { grown } from "../bytes/grown_array.ts";
import type { LuaState } from "./lua_api.ts";
import type { LuaMachine } from "./lua_machine.ts";

const START_BYTES = 1024;
const REUSED_BYTES_MAX = 65_536;
/** Up to this length, a loop is faster than a view and a native copy. */
const BYTE_LOOP_MAX = 48;

export class ByteWriter {
  bytes = new Uint8Array(START_BYTES);
  view = new DataView(this.bytes.buffer);
  length = 0;

  constructor(readonly lua: LuaMachine, public l: LuaState) {}

  /** Empties the buffer for reuse. */
  restart(l: LuaState): this {
    this.l = l;
    this.length = 0;
    if (this.bytes.length > REUSED_BYTES_MAX) {
      this.bytes = new Uint8Array(START_BYTES);
      this.view = new DataView(this.bytes.buffer);
    }
    return this;
  }

  /**
   * Extends the length by `count` bytes and returns their offset. May replace `bytes` and `view`.
   */
  take(count: number): number {
    const start = this.length;
    this.length += count;
    if (this.length > this.bytes.length) this.#grow(start);
    return start;
  }

  #grow(usedBytes: number): void {
    if (this.length > this.lua.bytesMax) this.lua.failRaw(this.l, "not enough memory");
    this.bytes = grown(this.bytes.subarray(0, usedBytes), this.length * 2);
    this.view = new DataView(this.bytes.buffer);
  }

  byte(value: number): void {
    const at = this.take(1);
    this.bytes[at] = value;
  }

  add(from: Uint8Array, start: number, end: number): void {
    let at = this.take(end - start);
    const { bytes } = this;
    if (end - start > BYTE_LOOP_MAX) bytes.set(from.subarray(start, end), at);
    else while (start < end) bytes[at++] = from[start++];
  }

  /** Appends an ASCII string. */
  text(text: string): void {
    const at = this.take(text.length);
    for (let i = 0; i < text.length; i++) this.bytes[at + i] = text.charCodeAt(i);
  }
}
