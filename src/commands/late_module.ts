// Code that a worker loads when it is first needed, so that servers which never use it do not pay for it.

export class LateModule<Exports> {
  #exports: Exports | null = null;
  #loading: Promise<void> | null = null;

  constructor(readonly importModule: () => Promise<Exports>) {}

  /** Only for handlers whose definition has made the command wait for `load()`. */
  get exports(): Exports {
    if (this.#exports === null) throw new Error("a handler ran before its module was loaded");
    return this.#exports;
  }

  /** Returns null if the module is ready. */
  readonly load = (): Promise<void> | null => {
    if (this.#exports !== null) return null;
    return this.#loading ??= this.importModule().then((exports) => void (this.#exports = exports));
  };
}
