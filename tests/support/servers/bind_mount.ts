// Mounts a path onto itself, as a container runtime mounts a volume.
import assert from "node:assert/strict";

/** The test must declare `needsTmpfs()`. */
export function bindMount(path: string, mode: "ro" | "rw"): Disposable {
  const execute = (program: string, ...args: string[]) =>
    assert.ok(new Deno.Command(program, { args }).outputSync().success, program);
  execute("mount", "--bind", "-o", mode, path, path);
  return { [Symbol.dispose]: () => execute("umount", "--lazy", path) };
}
