// Adds and removes the function libraries that all workers share, and logs the changes.
import * as errors from "../../protocol/error_replies.ts";
import type { CommandContext, LibraryPolicy } from "../../commands/context/context.ts";
import type { Interpreter } from "../../scripts/interpreter.ts";
import type { EffectLog } from "../../wal/effects.ts";
import type { FunctionCatalog, LoadedLibrary } from "./function_catalog.ts";

/** The WAL size of a library's effect, without its name and code. */
const OVERHEAD_BYTES = 32;
const NO_CODE = new Uint8Array(0);
const encoder = new TextEncoder();

/** A library's name and code. Empty code removes it. */
type Change = readonly [string, Uint8Array];

/**
 * Changes the shared libraries with all shards locked, so that the WAL has the changes in order.
 * Methods return an error reply, or null on success.
 */
export class FunctionLibraries {
  readonly #catalog: FunctionCatalog;
  readonly #effects: EffectLog | null;

  constructor(catalog: FunctionCatalog, effects: EffectLog | null) {
    this.#catalog = catalog;
    this.#effects = effects;
  }

  /** Adds libraries, all or none. */
  add(
    c: CommandContext,
    interpreter: Interpreter,
    added: readonly LoadedLibrary[],
    policy: LibraryPolicy,
  ): string | null {
    let problem: string | null = null;
    c.store.withAllLocked(() => {
      // Another worker may have changed the libraries since they were last read.
      this.#catalog.begin(interpreter);
      problem = this.#refusal(added, policy) ?? this.#store(c, added, policy === "clears");
    });
    return problem;
  }

  /** Removes one library, or all if `name` is null. */
  remove(c: CommandContext, name: string | null): string | null {
    const { functions } = c.store;
    let problem: string | null = null;
    c.store.withAllLocked(() => {
      const names = name === null ? functions.names : [name];
      problem = name !== null && !functions.has(name)
        ? "ERR Library not found"
        : this.#logChanges(c, names.map((each) => [each, NO_CODE]));
      if (problem === null) { for (const each of names) functions.remove(each); }
    });
    return problem;
  }

  #refusal(added: readonly LoadedLibrary[], policy: LibraryPolicy): string | null {
    const catalog = this.#catalog;
    const taken = policy === "keeps" ? added.find(({ name }) => catalog.has(name)) : undefined;
    if (taken !== undefined) return `ERR Library '${taken.name}' already exists`;
    const clash = catalog.clash(added, policy === "clears");
    return clash === null ? null : `ERR Function ${clash} already exists`;
  }

  #store(c: CommandContext, added: readonly LoadedLibrary[], clears: boolean): string | null {
    const { functions } = c.store, removed = clears ? functions.names : [];
    const bytes = added.reduce(
      (sum, { name, code }) => sum + OVERHEAD_BYTES + name.length + code.length,
      0,
    );
    if (!functions.fits(bytes)) return errors.SCRIPTS_FULL;
    const problem = this.#logChanges(c, [
      ...removed.map((name): Change => [name, NO_CODE]),
      ...added.map(({ name, code }): Change => [name, code]),
    ]);
    if (problem !== null) return problem;
    for (const name of removed) functions.remove(name);
    for (const { name, code } of added) functions.put(name, code);
    return null;
  }

  /** Logs changes as one WAL record, or as part of their transaction's. */
  #logChanges({ isInTransaction }: CommandContext, changes: readonly Change[]): string | null {
    const effects = this.#effects;
    if (effects === null) return null;
    const refusal = effects.rejectionReason();
    if (refusal !== null) return errors.walFailed(refusal);
    let bytes = 0;
    for (const [name, code] of changes) bytes += OVERHEAD_BYTES + name.length + code.length;
    if (!effects.admitHeld(bytes)) return errors.OUT_OF_MEMORY;
    for (const [name, code] of changes) effects.library(encoder.encode(name), code);
    if (!isInTransaction) effects.publish();
    return null;
  }
}
