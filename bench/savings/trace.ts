// The requests of a workload: a repository's weekly revisions, or a file of queries.
import { isUtf8 } from "node:buffer";
import { execFileSync } from "node:child_process";

export interface TracedRequest {
  /** Unix time. */
  readonly atMs: number;
  readonly inputs: readonly string[];
}

const WEEK_MS = 7 * 86_400_000;
/** OpenAI's limit. */
const INPUTS_MAX = 2048;
const TIMED_LINE = /^(\d{4}-\d\d-\d\d(?:[T ][\d:.]+(?:Z|[+-][\d:]+)?)?)[\t,](.*)$/s;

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

/** Returns one request per line. A line may start with an ISO 8601 time, and a tab or comma. */
export function queryTrace(file: Uint8Array): TracedRequest[] {
  const text = textOf(file);
  if (text === null) throw new Error("Cannot read the queries: the file is not text");
  const trace: TracedRequest[] = [];
  const lines = text.split("\n");
  // A line without a time has that of the line before it, or else the first.
  let time = lines.find((line) => TIMED_LINE.test(line))?.split(/[\t,]/)[0] ?? "1970-01-01";
  for (const line of lines) {
    const match = TIMED_LINE.exec(line);
    const query = match?.[2] ?? line;
    time = match?.[1] ?? time;
    const atMs = Date.parse(time);
    if (Number.isNaN(atMs)) throw new Error(`Cannot read the queries: ${time} is not a time`);
    if (query.trim() !== "") trace.push({ atMs, inputs: [query] });
  }
  return trace.sort((a, b) => a.atMs - b.atMs);
}

function batchesOf(file: Uint8Array): string[][] {
  const paragraphs = (textOf(file) ?? "").split(/\n\s*\n/).map((it) => it.trim()).filter(Boolean);
  const batches: string[][] = [];
  while (paragraphs.length > 0) batches.push(paragraphs.splice(0, INPUTS_MAX));
  return batches;
}

/** Returns null for a binary file. */
function textOf(file: Uint8Array): string | null {
  const text = new TextDecoder(encodingOf(file)).decode(file);
  return text.includes("\0") ? null : text.replace(/\r\n?/g, "\n");
}

function encodingOf(file: Uint8Array): string {
  if (file[0] === 0xff && file[1] === 0xfe) return "utf-16le";
  if (file[0] === 0xfe && file[1] === 0xff) return "utf-16be";
  return isUtf8(file) ? "utf-8" : "windows-1252";
}
