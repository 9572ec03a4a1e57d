// Assembles the texts of WebAssembly in `src/` into the source files that workers load them from:
// `deno run -A -c tests/deno.json tools/build/assemble_wat.ts` after a change of a text. A test says when that was forgotten.
import wabt from "wabt";

const FOLDER = new URL("../../src/", import.meta.url);
const LINE_CHARACTERS = 80;
/** What their source files export, by the texts' names. */
export const TEXTS: Readonly<Record<string, string>> = {
  "bytes/shared_copy": "SHARED_COPY_CODE",
  "json/container_end": "CONTAINER_END_CODE",
  "scripts/integer_arguments": "INTEGER_ARGUMENTS_CODE",
  "scripts/script_call": "SCRIPT_CALL_CODE",
  "scripts/text_search": "TEXT_SEARCH_CODE",
  "search/vectors/vector_kernel": "VECTOR_KERNEL_CODE",
};

/** The file that has a text's code. */
export function codeFile(name: string): URL {
  return new URL(`${name}_code.ts`, FOLDER);
}

/** What is to be in that file. */
export async function assemble(name: string): Promise<string> {
  const { parseWat } = await wabt(), fileName = `${name.split("/").at(-1)}.wat`;
  const features = {
    simd: true,
    relaxed_simd: true,
    threads: true,
    exceptions: true,
    bulk_memory: true,
    multi_memory: true,
    memory64: true,
  };
  const text = Deno.readTextFileSync(new URL(`${name}.wat`, FOLDER));
  const code = btoa(
    String.fromCharCode(...parseWat(fileName, text, features).toBinary({}).buffer),
  );
  const lines = code.match(new RegExp(`.{1,${LINE_CHARACTERS}}`, "g"))!;
  return `// Made from ${fileName} by tools/build/assemble_wat.ts: WebAssembly in Base64.\n` +
    `export const ${TEXTS[name]} =\n  ${lines.map((line) => `"${line}"`).join(" +\n  ")};\n`;
}

if (import.meta.main) {
  for (const name of Object.keys(TEXTS)) {
    Deno.writeTextFileSync(codeFile(name), await assemble(name));
  }
}
