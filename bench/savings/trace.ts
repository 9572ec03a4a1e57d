// The requests of a workload, and those of a repository's weekly revisions.
import { execFileSync } from "node:child_process";

export interface TracedRequest {
  /** Unix time. */
  readonly atMs: number;
  readonly inputs: readonly string[];
}

const WEEK_MS = 7 * 86_400_000;
/** OpenAI's limit. */
const INPUTS_MAX = 2048;

/** Returns one request per text file and week, with the file's paragraphs. `files` are pathspecs. */
export function revisionTrace(
  repository: string,
  files: readonly string[],
  fromMs: number | undefined,
  weeks: number,
): TracedRequest[] {
  const git = (...args: string[]): Uint8Array =>
    execFileSync("git", ["-C", repository, ...args], {
      maxBuffer: Infinity,
      stdio: "pipe",
      input: "",
    });
  const gitText = (...args: string[]): string => new TextDecoder().decode(git(...args)).trim();
  const startMs = fromMs ??
    1000 * Number(gitText("log", "-1", "--format=%ct")) - (weeks - 1) * WEEK_MS;
  if (startMs + (weeks - 1) * WEEK_MS > Date.now()) {
    throw new Error("The last week is in the future. Lower --weeks or --from.");
  }
  const emptyTree = gitText("hash-object", "-t", "tree", "--stdin");
  const batchesByBlob = new Map<string, string[][]>();
  const trace: TracedRequest[] = [];
  for (let atMs = startMs; atMs < startMs + weeks * WEEK_MS; atMs += WEEK_MS) {
    const before = `--before=${new Date(atMs).toISOString()}`;
    const commit = gitText("rev-list", "-1", "--first-parent", before, "HEAD");
    if (commit === "") continue;
    // Unlike ls-tree, diff-tree understands wildcards.
    const listing = gitText("diff-tree", "-r", emptyTree, commit, "--", ...files);
    for (const [, blob] of listing.matchAll(/^:\d+ 100\d+ \w+ (\w+) /gm)) {
      const batches = batchesByBlob.getOrInsertComputed(
        blob,
        () => batchesOf(git("cat-file", "blob", blob)),
      );
      for (const inputs of batches) trace.push({ atMs, inputs });
    }
  }
  return trace;
}

function batchesOf(file: Uint8Array): string[][] {
  if (file.includes(0)) return [];
  const text = new TextDecoder().decode(file).replaceAll("\r\n", "\n");
  const paragraphs = text.split(/\n\s*\n/).map((it) => it.trim()).filter(Boolean);
  const batches: string[][] = [];
  while (paragraphs.length > 0) batches.push(paragraphs.splice(0, INPUTS_MAX));
  return batches;
}
