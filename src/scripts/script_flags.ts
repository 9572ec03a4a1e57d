// Parsing of a script's shebang line, such as `#!lua flags=no-writes,allow-oom`.
import { splitWords } from "../config/quoted_words.ts";
import { SHEBANG_BYTES_MAX } from "../limits.ts";

const NEWLINE = 10;

export interface ScriptFlags {
  /** False for a script without a shebang, which is unrestricted. */
  readonly isDeclared: boolean;
  readonly noWrites: boolean;
  readonly allowsOom: boolean;
  /**
   * The offset at which the code starts. The shebang's newline counts as code, so that line numbers
   * stay correct.
   */
  readonly codeStart: number;
}

/** The valid flags of scripts and functions, in Redis's order. */
export const SCRIPT_FLAGS: readonly string[] = [
  "no-writes",
  "allow-oom",
  "allow-stale",
  "no-cluster",
  "allow-cross-slot-keys",
];
const UNDECLARED: ScriptFlags = {
  isDeclared: false,
  noWrites: false,
  allowsOom: false,
  codeStart: 0,
};

/** Returns the flags, or an error message without an error code. */
export function readScriptFlags(text: Uint8Array): ScriptFlags | string {
  if (text[0] !== 35 || text[1] !== 33) return UNDECLARED;
  const codeStart = text.indexOf(NEWLINE);
  if (codeStart < 0) return "Invalid script shebang";
  if (codeStart > SHEBANG_BYTES_MAX) return `The shebang is longer than ${SHEBANG_BYTES_MAX} bytes`;
  const words = splitWords(decoder.decode(text.subarray(0, codeStart)));
  if (words === null) return "Invalid engine in script shebang";
  const [engine, ...options] = words;
  if (engine !== "#!lua") return `Unexpected engine in script shebang: ${engine}`;
  const flags = new Set<string>();
  for (const option of options) {
    if (!option.startsWith("flags=")) return `Unknown lua shebang option: ${option}`;
    for (const flag of option === "flags=" ? [] : option.slice(6).split(",")) {
      if (!SCRIPT_FLAGS.includes(flag)) return `Unexpected flag in script shebang: ${flag}`;
      flags.add(flag);
    }
  }
  return {
    isDeclared: true,
    noWrites: flags.has("no-writes"),
    allowsOom: flags.has("allow-oom"),
    codeStart,
  };
}

const decoder = new TextDecoder();
