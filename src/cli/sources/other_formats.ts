// The sources that are often given in place of Parquet, and how each becomes a Parquet file.
import { type FileTree, startOf } from "./file_tree.ts";

interface Format {
  readonly name: string;
  readonly extension: RegExp;
  /** It matches the file's first bytes. */
  readonly start: RegExp;
  /** Python that writes the rows to out.parquet. */
  readonly recipe: string;
}

const START_BYTES = 256;
const FORMATS: readonly Format[] = [
  {
    name: "a NumPy array (.npy)",
    extension: /\.np[yz]$/i,
    start: /^\x93NUMPY/,
    recipe: 'a = numpy.load(PATH); pandas.DataFrame({"id": range(len(a)), "vector": list(a)})' +
      '.to_parquet("out.parquet")',
  },
  {
    name: "Arrow or Feather",
    extension: /\.(?:arrow|feather|ipc)$/i,
    start: /^(?:ARROW1|FEA1)/,
    recipe: 'polars.read_ipc(PATH).write_parquet("out.parquet")',
  },
  {
    name: "an Arrow stream",
    extension: /\.arrows$/i,
    start: /^\xff{4}/,
    recipe: 'polars.read_ipc_stream(PATH).write_parquet("out.parquet")',
  },
  {
    name: "JSON",
    extension: /\.(?:json|jsonl|ndjson)(?:\.gz|\.zst)?$/i,
    start: /^(?:\xef\xbb\xbf)?\s*(?:\[\s*)?\{\s*"/,
    recipe: 'duckdb.read_json(PATH).write_parquet("out.parquet")',
  },
  {
    name: "CSV",
    extension: /\.[ct]sv(?:\.gz|\.zst)?$/i,
    start: /^(?:\xef\xbb\xbf)?[\w" .-]*[,;\t][\t -~]*(?:\r?\n|$)/,
    recipe: 'duckdb.read_csv(PATH).write_parquet("out.parquet")',
  },
];

export const URL_SCHEME: RegExp = /^[a-z][a-z\d+.-]+:\/\//i;

/** Returns the format of a file that does not start as Parquet does. Its contents count first. */
export function otherFormatOf(tree: FileTree, path: string): Format | undefined {
  const start = startOf(tree, path, START_BYTES);
  if (/^(?:PAR[1E]|REDIS|VALKEY)/.test(start)) return undefined;
  return FORMATS.find((it) => it.start.test(start)) ??
    FORMATS.find((it) => it.extension.test(path));
}

/** Throws if the file has a known format other than Parquet. `subject` names it in the error. */
export function refuseOtherFormat(tree: FileTree, path: string, subject: string): void {
  const format = otherFormatOf(tree, path);
  if (format === undefined) return;
  throw new Error(
    `${subject} is ${format.name}, not Parquet: convert it in Python with ${format.recipe}`,
  );
}

export function pipeError(): Error {
  return new Error(
    "it is a pipe or a device, not a regular file, and a writer that fails halfway may still end " +
      "it as valid Parquet: write a file, and load it only after success, as in " +
      "`python job.py && mayfly table load ...`",
  );
}

/** The error has only the URL's scheme, because its other parts may be secret. */
export function otherUrlError(url: string): Error {
  const scheme = URL_SCHEME.exec(url)![0];
  const remedy = /^s3[an]:/i.test(scheme)
    ? "write s3:// instead"
    : "download it, and load the file only after success, as in " +
      "`curl -fo out.parquet URL && mayfly table load ...`";
  return new Error(`the source is a URL with ${scheme}, but only s3:// can be read: ${remedy}`);
}
