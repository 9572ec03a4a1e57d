// Reads the manual's pages for tests: text, headings, links and examples.
import { ROOT } from "./servers/serve_task.ts";

/** Paths from the tree's root: the README, every page under docs/, and the list of examples. */
export const PAGES: readonly string[] = [
  "README.md",
  ...filesUnder("docs").filter((path) => path.endsWith(".md")).sort(),
  "examples/README.md",
];

/** Returns the files of a folder and its subfolders, as paths from the tree's root. */
export function filesUnder(folder: string): string[] {
  return [...Deno.readDirSync(`${ROOT}${folder}`)].flatMap(({ name, isDirectory }) =>
    isDirectory ? filesUnder(`${folder}/${name}`) : [`${folder}/${name}`]
  );
}

export function readPage(path: string): string {
  return Deno.readTextFileSync(`${ROOT}${path}`);
}

/** The anchors that GitHub gives a page's headings. */
export function anchors(page: string): ReadonlySet<string> {
  const found = new Set<string>();
  for (const [, heading] of withoutBlocks(page).matchAll(/^#{1,6} (.+)$/gm)) {
    const anchor = heading.trim().toLowerCase()
      .replace(/\[([^\]]*)\]\([^)]*\)/g, "$1")
      .replace(/[^\p{L}\p{N}\p{M}_ -]/gu, "").replaceAll(" ", "-");
    let unique = anchor;
    for (let n = 1; found.has(unique); n++) unique = `${anchor}-${n}`;
    found.add(unique);
  }
  return found;
}

/** Returns the targets of a page's links and images, except those on other hosts. */
export function localTargets(page: string): string[] {
  const text = withoutBlocks(page).replace(/`[^`\n]*`/g, "");
  return [
    ...text.matchAll(/\]\(([^)\s]+)\)/g),
    ...text.matchAll(/\b(?:srcset|src|href)="([^"]+)"/g),
  ].map(([, target]) => target).filter((target) => !/^[a-z]+:/.test(target));
}

function withoutBlocks(page: string): string {
  return page.replace(/^```[^]*?^```$/gm, "");
}

export interface Example {
  /** The text after the prompt. */
  readonly command: string;
  /** The lines that follow it. */
  readonly output: string;
}

/** The prompts of a shell, and of redis-cli outside and within a transaction. */
const PROMPT = /^(?:\$ |127\.0\.0\.1:6379(?:\(TX\))?> )/m;

/** The examples in a page's code blocks, a list for each block that has any. */
export function examples(path: string): Example[][] {
  return examplesIn(readPage(path));
}

/** The same for a part of a page. */
export function examplesIn(text: string): Example[][] {
  const blocks = [...text.matchAll(/^```\w*\n([^]*?)^```$/gm)].map(([, block]) => block);
  return blocks.filter((block) => PROMPT.test(block)).map((block) =>
    block.split(PROMPT).slice(1).map((part) => {
      const end = part.indexOf("\n");
      return { command: part.slice(0, end), output: part.slice(end + 1) };
    })
  );
}

/** Returns a pattern for each line. `...` omits a part of a line, or by itself whole lines. */
export function outputPattern(output: string): string[] {
  return output.trimEnd().split("\n").map((line) =>
    line === "..." ? "[^]*" : line.split("...").map(RegExp.escape).join(".*")
  );
}
