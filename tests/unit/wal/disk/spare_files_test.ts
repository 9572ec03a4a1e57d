// The WAL's spare file descriptors, against clients that take every free one.
import assert from "node:assert/strict";
import { SpareFiles } from "../../../../src/wal/disk/spare_files.ts";

const SPARES = 3;

/** A process with a limit on open files. */
class Process {
  open = 0;
  constructor(public filesMax: number) {}

  readonly file = () => {
    if (this.open >= this.filesMax) {
      throw Object.assign(new Error("Too many open files"), { code: "EMFILE" });
    }
    this.open++;
    return { close: () => void this.open-- };
  };
}

Deno.test("files can be opened and closed indefinitely while clients take all other descriptors", () => {
  const process = new Process(50), spares = new SpareFiles(process.file, SPARES);
  const clientsCome = () => {
    while (process.open < process.filesMax) process.file();
  };
  clientsCome();
  const missing = () => {
    process.file().close();
    throw new Error("No such file");
  };
  for (let i = 0; i < 10 * SPARES; i++) {
    assert.throws(() => spares.use(missing), /No such file/);
    clientsCome();
    const files = [spares.use(process.file), spares.use(process.file)];
    clientsCome();
    for (const file of files) {
      spares.close(file);
      clientsCome();
    }
  }
});

Deno.test("a file that was kept for its descriptor is closed once descriptors are available", () => {
  const process = new Process(SPARES + 1), spares = new SpareFiles(process.file, SPARES);
  let isClosed = false;
  const { close } = spares.use(process.file);
  spares.use(process.file);
  spares.close({ close: () => (isClosed = true, close()) });
  assert.equal(isClosed, false);
  process.filesMax = 10;
  spares.refill();
  assert.equal(isClosed, true);
  assert.equal(process.open, SPARES + 1);
});

Deno.test("no more files stay open than the number of spares", () => {
  const process = new Process(50), spares = new SpareFiles(process.file, SPARES);
  for (let i = 0; i < 20; i++) spares.close(spares.use(process.file));
  assert.equal(process.open, SPARES);
  const none = new SpareFiles(process.file, 0);
  none.close(none.use(process.file));
  assert.equal(process.open, SPARES);
});
