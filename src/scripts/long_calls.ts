// Makes Lua's pattern matching and sorting interruptible. They can run for hours within a single
// instruction, where Lua's count hook never fires.
//
// The WebAssembly module is patched: two functions decrement a counter on entry, and call the host
// when it reaches 0. One is the pattern matcher, which recurses whenever it backtracks. The other
// is the comparison that `table.sort` uses.
import { joinBytes } from "../bytes/piecewise_bytes.ts";
import { unsigned } from "./lua_functions.ts";

/**
 * The import through which the patch calls the host. It is otherwise unused, because Lua's `os`
 * library is not opened.
 */
export const LONG_CALL = "_emscripten_system";
/** The address of the int32 counter that the patch decrements. Lua's C code does not use it. */
export const CALLS_LEFT_AT = 16;
/** The patch passes the host either a `MatchState *`, or a `lua_State *` with this bit set. */
export const IS_COROUTINE = 1;
/** The offset of the `lua_State *` in a `MatchState`. */
export const MATCH_COROUTINE_AT = 8;

// The following numbers are specific to this build of Lua.
/** The function index of `LONG_CALL`. */
const LONG_CALL_INDEX = 18;

interface PatchedFunction {
  /** The function's index in the code section. */
  readonly number: number;
  /** The expected size of the function's body. */
  readonly bytes: number;
  /** The instructions that compute the host's argument from the function's first parameter. */
  readonly argument: readonly number[];
}

/** `lua_lessthan()` and `match()` from `lstrlib.c`, in the order of the code section. */
const PATCHED: readonly PatchedFunction[] = [
  { number: 19, bytes: 424, argument: [0x20, 0, 0x41, IS_COROUTINE, 0x72] }, // local.get, i32.const, i32.or
  { number: 375, bytes: 2883, argument: [0x20, 0] }, // local.get
];

const HEADER_BYTES = 8;
const CODE_SECTION = 10;

/** Returns the WebAssembly code for `left--; if (left === 0) host(argument);`. */
function counterCode(argument: readonly number[]): Uint8Array {
  return Uint8Array.from([
    ...[0x41, CALLS_LEFT_AT, 0x41, CALLS_LEFT_AT, 0x28, 2, 0], // i32.const, i32.const, i32.load
    ...[0x41, 1, 0x6b, 0x36, 2, 0], // i32.const, i32.sub, i32.store
    ...[0x41, CALLS_LEFT_AT, 0x28, 2, 0, 0x45, 0x04, 0x40], // i32.const, i32.load, i32.eqz, if
    ...[...argument, 0x10, LONG_CALL_INDEX, 0x1a, 0x0b], // call, drop, end
  ]);
}

/** Returns Lua's module with the counters patched in. */
export function patchLongCalls(module: Uint8Array): Uint8Array<ArrayBuffer> {
  const reader = new Reader(module, HEADER_BYTES);
  while (reader.at < module.length) {
    const start = reader.at, isCode = module[reader.at++] === CODE_SECTION;
    const length = reader.number(), content = reader.at;
    reader.at = content + length;
    if (!isCode) continue;
    const code = patchCodeSection(module.subarray(content, reader.at));
    return joinBytes([
      module.subarray(0, start + 1),
      Uint8Array.from(unsigned(code.length)),
      code,
      module.subarray(reader.at),
    ]);
  }
  throw new Error("this build of Lua has no code");
}

function patchCodeSection(code: Uint8Array): Uint8Array {
  const reader = new Reader(code, 0), parts: Uint8Array[] = [];
  reader.number();
  let number = 0, from = 0;
  for (const patched of PATCHED) {
    for (; number < patched.number; number++) {
      const length = reader.number();
      reader.at += length;
    }
    const start = reader.at, length = reader.number(), body = reader.at;
    if (length !== patched.bytes) throw new Error(`this build of Lua is unknown: ${length} bytes`);
    // Skip the declarations of the local variables.
    for (let kinds = reader.number(); kinds > 0; kinds--) {
      reader.number();
      reader.at++;
    }
    const added = counterCode(patched.argument);
    parts.push(
      code.subarray(from, start),
      Uint8Array.from(unsigned(length + added.length)),
      code.subarray(body, reader.at),
      added,
    );
    from = reader.at;
    reader.at = body + length;
    number++;
  }
  return joinBytes([...parts, code.subarray(from)]);
}

/** Reads unsigned LEB128 numbers. */
class Reader {
  constructor(readonly bytes: Uint8Array, public at: number) {}

  number(): number {
    let value = 0, shift = 0, byte: number;
    do {
      byte = this.bytes[this.at++];
      value |= (byte & 127) << shift;
      shift += 7;
    } while (byte > 127);
    return value;
  }
}
