// An instance of llhttp, the HTTP/1 parser of Node.js, in WebAssembly.
/*! llhttp: Copyright Fedor Indutny. undici: Copyright Matteo Collina and contributors. MIT License. */
import { Buffer } from "node:buffer";
import wasm from "llhttp";

export const INPUT_BYTES_MAX = 65_536;
/** Results of a callback and of `execute()`. */
export const OK = 0;
export const REFUSED = -1;
export const PAUSED = 21;

type Functions = Record<string, (...values: number[]) => number>;

const MODULE = new WebAssembly.Module(wasm as BufferSource);
const TYPES = { request: 1, response: 2 } as const;

export class Llhttp {
  readonly api: Functions;
  /** The address of the input. Callbacks get addresses inside it. */
  readonly inputAt: number;
  /** The instance's memory. `allocate()` may replace this view. */
  bytes: Uint8Array = new Uint8Array(0);
  #characters: Buffer = Buffer.alloc(0);
  readonly #memory: WebAssembly.Memory;
  #bodyStart = 0;
  #bodyEnd = 0;

  /** `callbacks` are all but those for the status text and the body. */
  constructor(callbacks: Functions) {
    const env: Functions = {
      ...callbacks,
      wasm_on_status: () => OK,
      wasm_on_body: (_, at, size) => this.#joinBody(at, size),
    };
    const { exports } = new WebAssembly.Instance(MODULE, { env });
    this.api = exports as Functions;
    this.#memory = exports.memory as WebAssembly.Memory;
    this.inputAt = this.api.malloc(INPUT_BYTES_MAX);
  }

  /** Returns the address of a new parser in strict mode. `llhttp_free()` frees it. */
  allocate(type: keyof typeof TYPES): number {
    const parser = this.api.llhttp_alloc(TYPES[type]);
    // Growth of the memory empties its views.
    if (this.bytes.length === 0) {
      this.bytes = new Uint8Array(this.#memory.buffer);
      this.#characters = Buffer.from(this.#memory.buffer);
    }
    return parser;
  }

  /** Parses the bytes at `inputAt`. Returns OK, or why the parser has stopped. */
  execute(parser: number, lengthBytes: number): number {
    this.#bodyStart = 0;
    this.#bodyEnd = 0;
    return this.api.llhttp_execute(parser, this.inputAt, lengthBytes);
  }

  /** The body's bytes in the last input, joined. They are valid until the instance is used again. */
  get body(): Uint8Array {
    return this.bytes.subarray(this.#bodyStart, this.#bodyEnd);
  }

  /** Returns the number of bytes that a parser has consumed before it stopped. */
  usedBytes(parser: number): number {
    return this.api.llhttp_get_error_pos(parser) - this.inputAt;
  }

  errorText(parser: number): string {
    const at = this.api.llhttp_get_error_reason(parser);
    const reason = this.text(at, this.bytes.indexOf(0, at));
    return `invalid HTTP (${reason.replace(/[^\w ,'/-]/g, "")})`;
  }

  /** Decodes a part of the memory as Latin-1. */
  text(start: number, end: number): string {
    return this.#characters.toString("latin1", start, end);
  }

  #joinBody(at: number, size: number): number {
    if (this.#bodyEnd === 0) {
      this.#bodyStart = at;
      this.#bodyEnd = at;
    } else this.bytes.copyWithin(this.#bodyEnd, at, at + size);
    this.#bodyEnd += size;
    return OK;
  }
}

/** `trimEnd()` would also remove the byte 0xA0, which may be part of a character in UTF-8. */
export function withoutTrailingBlanks(value: string): string {
  let end = value.length;
  while (end > 0 && value.charCodeAt(end - 1) <= 32) end--;
  return value.slice(0, end);
}
