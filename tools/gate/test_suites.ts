// Finds the test files and assigns each to a suite, by its folder or by a `// suite: NAME` line.
// A single test moves to the long suite by a title that starts with "[long] ".

/** The test suites. `deno task test` runs `quick` and `test`, but not `long`. */
export const SUITES = ["quick", "test", "long"] as const;
export type Suite = (typeof SUITES)[number];

export interface TestFile {
  /** Relative to the project root, with forward slashes. */
  readonly path: string;
  readonly suite: Suite;
  readonly hasLongTests: boolean;
}

/** Values for `deno test --filter`. Every title matches exactly one of them. */
export const LONG_TITLES = "/^\\[/";
export const OTHER_TITLES = "/^[^\\[]/";

/** The default suite by folder of `tests/`. Files in any other folder belong to `test`. */
const FOLDER_SUITES: Readonly<Record<string, Suite>> = {
  unit: "quick",
  crash: "long",
  sim: "long",
};

/** Classifies a test file. Throws if its `// suite:` line names an unknown suite. */
export function testFile(path: string, source: string): TestFile {
  return { path, suite: suiteOf(path, source), hasLongTests: /["'`]\[long\] /.test(source) };
}

function suiteOf(path: string, source: string): Suite {
  const named = /^\/\/ suite: (.*?)\r?$/m.exec(source)?.[1];
  if (named === undefined) return FOLDER_SUITES[path.split("/")[1]] ?? "test";
  const suite = SUITES.find((each) => each === named);
  if (suite !== undefined) return suite;
  throw new Error(`${path}: unknown suite "${named}", expected one of ${SUITES.join(", ")}`);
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
