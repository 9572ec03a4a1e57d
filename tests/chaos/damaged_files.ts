// Corrupts bytes in the files of a stopped NATS server, as a failing disk would.

const DAMAGED_BYTES = 64;
/** One in this many files is corrupted, and at least one. */
const FILES_PER_DAMAGE = 3;

/** Returns the names of the changed files, which are all message blocks. */
export function damageBlocks(directory: string, random: () => number = Math.random): string[] {
  const blocks = [...blocksIn(directory)].filter((path) => Deno.statSync(path).size > 0);
  const damaged: string[] = [];
  for (let left = Math.ceil(blocks.length / FILES_PER_DAMAGE); left > 0; left--) {
    const [path] = blocks.splice(Math.floor(random() * blocks.length), 1);
    damage(path!, random);
    damaged.push(path!);
  }
  return damaged;
}

function damage(path: string, random: () => number): void {
  using file = Deno.openSync(path, { read: true, write: true });
  const { size } = file.statSync(), bytes = new Uint8Array(Math.min(DAMAGED_BYTES, size));
  file.seekSync(Math.floor(random() * (size - bytes.length + 1)), Deno.SeekMode.Start);
  const at = file.seekSync(0, Deno.SeekMode.Current), count = file.readSync(bytes) ?? 0;
  file.seekSync(at, Deno.SeekMode.Start);
  file.writeSync(bytes.subarray(0, count).map((byte) => byte ^ 0xff));
}

function* blocksIn(directory: string): Generator<string> {
  for (const { name, isDirectory } of Deno.readDirSync(directory)) {
    const path = `${directory}/${name}`;
    if (isDirectory) yield* blocksIn(path);
    else if (name.endsWith(".blk")) yield path;
  }
}
