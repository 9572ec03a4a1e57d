// Selects the conditions that have changed since a commit.
import parseDiff from "parse-diff";
import type { Condition } from "./conditions.ts";
import { gitFiles, gitOutput } from "./git_output.ts";

/** These override the user's configuration of git. */
const DIFF_FLAGS = [
  "--no-color",
  "--no-ext-diff",
  "--find-renames",
  "--src-prefix=a/",
  "--dst-prefix=b/",
];

/**
 * Returns the conditions with a new or changed line, in the expression or in the statement that it
 * guards. Compares the working tree, including untracked files.
 */
export function changedConditions(
  root: string,
  commit: string,
  conditions: readonly Condition[],
): Condition[] {
  const diff = gitOutput(root, "diff", ...DIFF_FLAGS, "--end-of-options", commit, "--", "src");
  const addedLines = new Map<string | undefined, number[]>();
  for (const { to, chunks } of parseDiff(diff)) {
    const added = chunks.flatMap(({ changes }) => changes).filter((each) => each.type === "add");
    addedLines.set(to, added.map(({ ln }) => ln));
  }
  const untracked = new Set(gitFiles(root, "--others"));
  return conditions.filter(({ path, line, lastLine }) =>
    untracked.has(path) || addedLines.get(path)?.some((added) => line <= added && added <= lastLine)
  );
}
