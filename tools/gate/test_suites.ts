// Finds the test files. A file's first line decides how it runs:
//
//   (any other line)         in `deno task test:short`, and in `test` if basic_tests.ts says so
//   // suite: long           in `deno task test:long`
//   // suite: NAME, alone    in the suite `test` or `long`, while no other test runs

export type Suite = "test" | "long";

export interface TestFile {
  /** Relative to the project root, with forward slashes. */
  readonly path: string;
  readonly suite: Suite;
  readonly isAlone: boolean;
}

export const UNIT_FOLDER = "tests/unit/";

const SUITE_LINE = /^\/\/ suite: (test|long)(, alone)?\r?\n/;

/** Classifies a test file. Throws if it has a `// suite:` line that would be ignored. */
export function testFile(path: string, source: string): TestFile {
  const [line = "", suite = "test", alone] = SUITE_LINE.exec(source) ?? [];
  const invalid = /^\/\/ *suite:.*/im.exec(source.slice(line.length));
  if (invalid !== null) {
    const expected = '"// suite: test|long[, alone]" as the first line';
    throw new Error(`${path}: expected ${expected}: received "${invalid[0]}"`);
  }
  return { path, suite: suite as Suite, isAlone: alone !== undefined };
}

export function isUnit({ path }: TestFile): boolean {
  return path.startsWith(UNIT_FOLDER);
}

/** Every `*_test.ts` below `root`'s `tests/`, sorted by path. `root` ends with a separator. */
export function findTestFiles(root: string, folder = "tests"): TestFile[] {
  const entries = [...Deno.readDirSync(root + folder)].sort((a, b) => a.name < b.name ? -1 : 1);
  return entries.flatMap(({ name, isDirectory }) => {
    const path = `${folder}/${name}`;
    if (isDirectory) return findTestFiles(root, path);
    if (!name.endsWith("_test.ts")) return [];
    return [testFile(path, Deno.readTextFileSync(root + path))];
  });
}
