// Assembles the `.wat` files in `src/` into the TypeScript modules that workers load. After
// changing one, run `deno run -A -c tests/deno.json tools/build/assemble_wat.ts`. A test fails if a
// module is out of date.
import wabt from "wabt";

const FOLDER = new URL("../../src/", import.meta.url);
const LINE_CHARACTERS = 80;
/** The constant that each generated module exports, by the name of its `.wat` file. */
export const TEXTS: Readonly<Record<string, string>> = {
  "bytes/bulk_kernels": "BULK_KERNELS_CODE",
  "bytes/shared_copy": "SHARED_COPY_CODE",
  "commands/hyperloglog/register_kernel": "REGISTER_KERNEL_CODE",
  "bytes/container_end": "CONTAINER_END_CODE",
  "proxy/store/decimal_printer": "DECIMAL_PRINTER_CODE",
  "scripts/integer_arguments": "INTEGER_ARGUMENTS_CODE",
  "scripts/script_call": "SCRIPT_CALL_CODE",
  "scripts/text_search": "TEXT_SEARCH_CODE",
  "search/vectors/vector_kernel": "VECTOR_KERNEL_CODE",
};

/** Returns the location of the generated module. */
export function codeFile(name: string): URL {
  return new URL(`${name}_code.ts`, FOLDER);
}

/** Returns the source text of the generated module. */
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
