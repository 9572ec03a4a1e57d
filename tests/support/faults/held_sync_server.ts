// The real server, in which no sync of a file ends while its data directory has a file named `hold`.
// A held sync appends to that file.

const HOLD_PATH = `${Deno.args[Deno.args.lastIndexOf("--data-dir") + 1]}/hold`;
const POLL_MS = 5;

function isHeld(): boolean {
  try {
    Deno.writeTextFileSync(HOLD_PATH, ".", { create: false, append: true });
    return true;
  } catch {
    return false;
  }
}

if ("WorkerGlobalScope" in globalThis) {
  const { prototype } = Deno.FsFile, { syncData, syncDataSync } = prototype;
  const word = new Int32Array(new SharedArrayBuffer(4));
  prototype.syncDataSync = function (): void {
    while (isHeld()) Atomics.wait(word, 0, 0, POLL_MS);
    syncDataSync.call(this);
  };
  prototype.syncData = async function (): Promise<void> {
    await syncData.call(this);
    while (isHeld()) await new Promise((resolve) => setTimeout(resolve, POLL_MS));
  };
} else {
  globalThis.Worker = class extends Worker {
    constructor(entry: string | URL, options?: WorkerOptions) {
      const imports = [import.meta.url, entry].map((url) => `import ${JSON.stringify(url)};`);
      super(`data:text/javascript,${encodeURIComponent(imports.join(""))}`, options);
    }
  };
  await import("../../../src/main.ts");
}
