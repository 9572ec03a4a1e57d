// A module that is imported on first use, so that servers which never need it do not pay for it.

export class LateModule<Exports> {
  #exports: Exports | null = null;
  #loading: Promise<void> | null = null;

  constructor(readonly importModule: () => Promise<Exports>) {}

  /** The module's exports. Throws unless `load()` has finished. */
  get exports(): Exports {
    if (this.#exports === null) throw new Error("a handler ran before its module was loaded");
    return this.#exports;
  }

  /**
   * Starts the import if necessary. Returns null if the module is ready, and otherwise a promise.
   */
  readonly load = (): Promise<void> | null => {
    if (this.#exports !== null) return null;
    return this.#loading ??= this.importModule().then((exports) => void (this.#exports = exports));
  };
}
