// A file system of a few MiB. A test that uses it must declare `needsTmpfs()`.

/** A small tmpfs that is unmounted when this goes out of scope. */
export class SmallDisk {
  readonly path = Deno.makeTempDirSync({ prefix: "mayfly-small-" });

  constructor(sizeMib: number) {
    this.#run("mount", "-t", "tmpfs", "-o", `size=${sizeMib}m`, "mayfly-test", this.path);
  }

  remountReadOnly(): void {
    this.#run("mount", "-o", "remount,ro", this.path);
  }

  /** Unmounts lazily, because a process may still be using it. */
  [Symbol.dispose](): void {
    this.#run("umount", "--lazy", this.path);
    Deno.removeSync(this.path);
  }

  #run(program: string, ...args: string[]): void {
    const { success, stderr } = new Deno.Command(program, { args }).outputSync();
    if (!success) throw new Error(`${program} failed: ${new TextDecoder().decode(stderr)}`);
  }
}
