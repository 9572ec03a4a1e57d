// The files that the style plugin skips. They are listed instead of looked up in Git, because a
// shallow clone or a source archive has no history.

import { relative } from "node:path";
import { fileURLToPath } from "node:url";

const ROOT: string = fileURLToPath(new URL("../../", import.meta.url));

/** Relative to the project root, with forward slashes. */
export const EXEMPT_FILES: ReadonlySet<string> = parseList(
  Deno.readTextFileSync(new URL("exempt_files.txt", import.meta.url)),
);

/** `path` is absolute, or relative to the working directory. */
export function isExempt(path: string): boolean {
  return EXEMPT_FILES.has(relative(ROOT, path).replaceAll("\\", "/"));
}

/** A word that ends with a slash is a folder, and the words after it are its files. */
function parseList(text: string): Set<string> {
  const paths = new Set<string>();
  let folder = "";
  for (const word of text.replace(/^#.*/gm, "").match(/\S+/g) ?? []) {
    if (word.endsWith("/")) folder = word;
    else paths.add(folder + word);
  }
  return paths;
}
