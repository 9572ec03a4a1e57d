// The self-extracting file: a shell script, followed by the portable folder as a gzipped tar archive.

import { createHash } from "node:crypto";
import { VERSION } from "../../src/version.ts";
import { writePortableFolder } from "./portable_folder.ts";
import { shellTemplate } from "./shell_template.ts";

/** The script is padded to this size, so that it can contain the archive's position. */
const SCRIPT_BYTES = 8192;
/** The space that the unpacked folder needs in addition, for Deno's cache and for partial blocks. */
const CACHE_BYTES = 8 * 2 ** 20;

/** Writes the file to `output`. It needs `tar` and `cksum`, and throws if either fails. */
export async function writeSelfExtractingFile(output: string): Promise<void> {
  const staging = Deno.makeTempDirSync({ prefix: "mayfly-pack-" });
  try {
    const folder = `${staging}/folder`;
    const paths = await writePortableFolder(folder);
    const name = `mayfly-${VERSION}-${contentHash(folder, paths)}`;
    Deno.writeFileSync(`${folder}/checksums`, await outputOf("cksum", paths, folder));
    Deno.renameSync(folder, `${staging}/${name}`);
    const archive = await outputOf("tar", ["-cf", "-", name], staging);
    const stream = new Blob([archive]).stream().pipeThrough(new CompressionStream("gzip"));
    const compressed = await new Response(stream).bytes();
    const script = paddedScript(name, archive.length, compressed.length);
    Deno.writeFileSync(output, script, { mode: 0o755 });
    Deno.writeFileSync(output, compressed, { append: true });
  } finally {
    Deno.removeSync(staging, { recursive: true });
  }
}

function paddedScript(name: string, folderBytes: number, compressedBytes: number): Uint8Array {
  const script = shellTemplate("self_extractor.sh", {
    NAME: name,
    FILE_BYTES: `${SCRIPT_BYTES + compressedBytes}`,
    FOLDER_KIB: `${Math.ceil((folderBytes + CACHE_BYTES) / 1024)}`,
    TARGET: Deno.build.target,
    // `tail -c` counts from 1.
    ARCHIVE_START: `${SCRIPT_BYTES + 1}`,
  });
  const bytes = new TextEncoder().encode(script.padEnd(SCRIPT_BYTES, "\n"));
  if (bytes.length === SCRIPT_BYTES) return bytes;
  throw new Error(`Cannot fit the script into ${SCRIPT_BYTES} bytes: received ${bytes.length}`);
}

function contentHash(folder: string, paths: readonly string[]): string {
  const hash = createHash("sha256");
  for (const path of paths) hash.update(`${path}\0`).update(Deno.readFileSync(`${folder}/${path}`));
  return hash.digest("hex").slice(0, 16);
}

async function outputOf(
  program: string,
  args: string[],
  cwd: string,
): Promise<Uint8Array<ArrayBuffer>> {
  // Without this variable, the tar of macOS adds a file for each file's extended attributes.
  const env = { COPYFILE_DISABLE: "1" };
  const { success, stdout, stderr } = await new Deno.Command(program, { args, cwd, env }).output();
  if (success) return stdout;
  throw new Error(`${program} failed: ${new TextDecoder().decode(stderr).trim()}`);
}
