// A worker's loaded function libraries. Their code is in a `StringTable` that all workers share. A
// worker reloads the libraries that have changed there, or all of them after a compaction.
import { isPrefix } from "../../bytes/piecewise_bytes.ts";
import { splitWords } from "../../config/quoted_words.ts";
import type { FunctionLibrary } from "../../commands/context/context.ts";
import type { Interpreter } from "../../scripts/interpreter.ts";
import type { RegisteredFunction } from "../../scripts/function_loader.ts";
import { type StringTable, StringTableCursor } from "../../store/store.ts";
import { shortAscii } from "../../bytes/latin1.ts";
import { SHEBANG_BYTES_MAX } from "../../limits.ts";
import {
  analyzeScript,
  type KeyRange,
  type ScriptAnalysis,
} from "../../scripts/script_analysis.ts";

const NEWLINE = 10;
const NAME = /^\w+$/;
const BAD_NAME =
  "Library names can only contain letters, numbers, or underscores(_) and must be at least one character long";

/** A library that has loaded, and can be added to the shared table. */
export interface LoadedLibrary extends FunctionLibrary {
  readonly functions: readonly RegisteredFunction[];
  /** Set by the first call of one of its functions. */
  traits?: FunctionTraits;
}

type FunctionTraits = ScriptAnalysis & { readonly isFunction: true };

interface CatalogFunction {
  readonly registered: RegisteredFunction;
  readonly library: LoadedLibrary;
}

export class FunctionCatalog {
  readonly #table: StringTable;
  readonly #libraries = new Map<string, LoadedLibrary>();
  readonly #functions = new Map<string, CatalogFunction>();
  /** Libraries that could not be loaded. They are retried with the next change. */
  readonly #failed: string[] = [];
  #cursor = new StringTableCursor();
  #interpreter: Interpreter | null = null;
  #changes = 0;

  /** `rangeOf` returns the range of a command's key arguments, for `analyzeScript()`. */
  constructor(table: StringTable, readonly rangeOf: (command: string) => KeyRange | null) {
    this.#table = table;
  }

  get libraries(): readonly LoadedLibrary[] {
    return [...this.#libraries.values()];
  }

  /** Returns the function with this name, ignoring case as Redis does. */
  find(name: string): CatalogFunction | undefined {
    return this.#functions.get(name.toLowerCase());
  }

  /** Returns what the text of a library shows. */
  traitsOf(library: LoadedLibrary): FunctionTraits {
    if (library.traits !== undefined) return library.traits;
    const text = decoder.decode(library.code.subarray(library.code.indexOf(NEWLINE)));
    return library.traits = { ...analyzeScript(text, this.rangeOf, true), isFunction: true };
  }

  /**
   * Reloads the libraries that have changed. Call it before a lookup. A library in `loaded` whose
   * code is in the table is moved from there, instead of being compiled again.
   */
  begin(interpreter: Interpreter, loaded?: LoadedLibrary[]): void {
    const { changes } = this.#table;
    if (this.#interpreter === interpreter && this.#changes === changes) return;
    if (this.#interpreter !== interpreter) this.reset(interpreter);
    this.#changes = changes;
    const { names, isComplete } = this.#table.changedNames(this.#cursor);
    for (const name of this.#failed.splice(0)) names.add(name);
    // Unload first: a function may have moved from one library to another.
    for (const name of isComplete ? [...this.#libraries.keys()] : names) this.#unload(name);
    for (const name of names) {
      const code = this.#table.find(name);
      if (code === null) continue;
      const at = loaded?.findIndex((each) => each.name === name && isSameCode(each.code, code)) ??
        -1;
      const library = at < 0
        ? this.load(code)
        : { name, code, functions: loaded!.splice(at, 1)[0].functions };
      // A stored library has loaded successfully before, so this failure means out of memory. Calls
      // will not find the library's functions.
      if (typeof library === "string") {
        this.#failed.push(name);
        continue;
      }
      this.#libraries.set(name, library);
      for (const registered of library.functions) {
        this.#functions.set(registered.name.toLowerCase(), { registered, library });
      }
    }
  }

  /** Forgets the libraries of the previous interpreter. */
  reset(interpreter: Interpreter | null): void {
    this.#interpreter = interpreter;
    this.#cursor = new StringTableCursor();
    this.#libraries.clear();
    this.#functions.clear();
  }

  #unload(name: string): void {
    const library = this.#libraries.get(name);
    if (library === undefined) return;
    this.#libraries.delete(name);
    for (const each of library.functions) {
      const key = each.name.toLowerCase();
      if (this.#functions.get(key)?.library === library) this.#functions.delete(key);
    }
    this.drop(library);
  }

  /** Loads a library without adding it to the shared table. Returns an error message on failure. */
  load(code: Uint8Array): LoadedLibrary | string {
    const headEnd = code.indexOf(NEWLINE);
    if (code[0] !== 35 || code[1] !== 33) return "Missing library metadata";
    if (headEnd < 0) return "Invalid library metadata";
    if (headEnd > SHEBANG_BYTES_MAX) return `The shebang is longer than ${SHEBANG_BYTES_MAX} bytes`;
    const shebang = shortAscii(code, 0, headEnd) ?? decoder.decode(code.subarray(0, headEnd));
    const words = splitWords(shebang);
    if (words === null) return "Invalid library metadata";
    const engine = words[0].slice(2), options = words.slice(1);
    let name: string | null = null;
    for (const option of options) {
      if (!/^name=/i.test(option)) return `Invalid metadata value given: ${option}`;
      if (name !== null) return "Invalid metadata value, name argument was given multiple times";
      name = option.slice(5);
    }
    if (name === null) return "Library name was not given";
    if (!NAME.test(name)) return BAD_NAME;
    if (engine.toLowerCase() !== "lua") return `Engine '${engine}' not found`;
    const functions = this.#interpreter!.loadLibrary(code.subarray(headEnd));
    if (typeof functions === "string") return functions;
    if (functions.length === 0) return "No functions registered";
    return { name, code, functions };
  }

  /** Frees a loaded library that will not be added to the shared table. */
  drop({ functions }: LoadedLibrary): void {
    for (const { callback } of functions) this.#interpreter!.drop(callback);
  }

  /**
   * Returns the name of a function in `added` that is already taken, or null. Functions of the
   * libraries that `added` replaces do not count; with `replacesAll`, no existing function does.
   */
  clash(added: readonly LoadedLibrary[], replacesAll: boolean): string | null {
    const replaced = new Set(added.map(({ name }) => name)), taken = new Set<string>();
    for (const { functions } of added) {
      for (const { name } of functions) {
        const key = name.toLowerCase(), owner = this.#functions.get(key)?.library.name;
        const isKept = owner !== undefined && !replacesAll && !replaced.has(owner);
        if (isKept || taken.has(key)) return name;
        taken.add(key);
      }
    }
    return null;
  }

  has(name: string): boolean {
    return this.#libraries.has(name);
  }
}

function isSameCode(one: Uint8Array, other: Uint8Array): boolean {
  return one.length === other.length && isPrefix(one, other);
}

const decoder = new TextDecoder();
