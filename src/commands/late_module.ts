// A module that is imported on first use, so that servers which never need it do not pay for it.
import { lateImport } from "../runtime/late_import.ts";

export class LateModule<Exports> {
  #exports: Exports | null = null;
  readonly #import: () => Promise<void>;

  constructor(what: string, importModule: () => Promise<Exports>) {
    this.#import = lateImport(what, async () => void (this.#exports = await importModule()));
  }

  /** The module's exports. Throws unless `load()` has finished. */
  get exports(): Exports {
    if (this.#exports === null) throw new Error("a handler ran before its module was loaded");
    return this.#exports;
  }

  /**
   * Starts the import if necessary. Returns null if the module is ready, and otherwise a promise.
   */
  readonly load = (): Promise<void> | null => this.#exports === null ? this.#import() : null;
}
