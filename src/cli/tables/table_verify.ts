// `mayfly table verify`: builds a version's pages again from a file, and compares them.
import { compareBytes } from "../../bytes/piecewise_bytes.ts";
import { latin1 } from "../../bytes/latin1.ts";
import { counted } from "../../config/counted.ts";
import { hasSameVersions, type Manifest, type Version } from "../../table_format/manifest.ts";
import { type Directory } from "../../table_format/page_directory.ts";
import { PageScheme } from "../../table_format/page_format.ts";
import { type Cell, isNullCell, type RowLayout } from "../../table_format/row_layout.ts";
import type { Schema } from "../../table_format/schema.ts";
import { TableError } from "../../table_format/table_error.ts";
import { typeText } from "../../table_format/value_type.ts";
import { WordBuffer } from "../../table_format/word_buffer.ts";
import type { FileTree } from "../sources/file_tree.ts";
import { openTree } from "../sources/source_tree.ts";
import type { ToolOutput } from "../tool_failure.ts";
import { ProgressLine } from "../transfer/progress_line.ts";
import { SkippedKeys } from "../transfer/skipped_keys.ts";
import { ParquetDataset } from "../parquet/parquet_dataset.ts";
import { EncodedVersion } from "./encoded_version.ts";
import { describeHiddenRows } from "./hidden_rows.ts";
import { completed, type ServerOptions, TableClient } from "./table_client.ts";
import { withServedTypes } from "./served_types.ts";
import { type TypedColumns, typedColumns } from "./typed_columns.ts";
import { openVersionFile } from "./version_file.ts";

export interface VerifyOptions extends ServerOptions {
  readonly latest?: readonly string[];
  readonly version?: number;
}

/** The file or folder that a version is compared with. */
interface Source {
  readonly tree: FileTree;
  readonly path: string;
  readonly line: ProgressLine;
}

/** A page's rows by the bytes of their keys. Each has its key for messages, and its cells and tail. */
type Rows = Map<string, { readonly key: string; readonly rest: WordBuffer }>;

/** A version on the server. */
interface StoredPages {
  readonly schema: Schema;
  readonly seed: string;
  readonly directory: Directory;
  compare(version: EncodedVersion, comparison: PageComparison): Promise<void>;
}

export async function verifyTable(
  name: string,
  path: string,
  options: VerifyOptions,
  output: ToolOutput,
): Promise<void> {
  using client = await TableClient.connect(options);
  using line = new ProgressLine(output.progress);
  using tree = await openTree(path, line);
  while (true) {
    const manifest = await client.manifest(name);
    try {
      return await verifyVersion(client, name, manifest, { tree, path, line }, options, output);
    } catch (error) {
      TableError.from(error);
      if (hasSameVersions(manifest, await client.manifest(name))) throw error;
      output.warn(
        `the table '${name}' was loaded or rewritten meanwhile, so the comparison starts again`,
      );
    }
  }
}

async function verifyVersion(
  client: TableClient,
  name: string,
  manifest: Manifest,
  { tree, path, line }: Source,
  options: VerifyOptions,
  output: ToolOutput,
): Promise<void> {
  const stored = manifest.versions.find((it) => it.number === (options.version ?? manifest.served));
  if (stored === undefined) {
    const missing = options.version === undefined ? "served version" : `version ${options.version}`;
    throw new Error(`the table '${name}' has no ${missing}`);
  }
  const pages = await openFile(client, name, stored);
  const { schema, seed, directory } = pages;
  const [key, columns] = [schema.keys, schema.columns].map((all) => all.map((it) => it.name));
  const table = new ParquetDataset(path, output.warn, key, tree);
  const typed = await withServedTypes(typedColumns(table, key, columns), table, schema);
  checkTypes(typed, schema, path);
  using version = new EncodedVersion(table, typed, seed, line);
  await version.read({ ...options, allowsTies: true });
  const scheme = new PageScheme(seed, directory.pageCount, directory.binBits);
  const comparison = new PageComparison(version.layout, scheme);
  await pages.compare(version, comparison);
  const hidden = schema.live && await describeHiddenRows(version, schema.live, client.target);
  line.clear();
  const { differences, unequalCount } = comparison;
  const equal = `${version.rowCount - unequalCount} of ${counted(version.rowCount, "row")} equal`;
  const headline = `${name}: ${equal} in version ${stored.number}, in ${line.seconds.toFixed(2)} s`;
  const lines = [headline, ...hidden ? [`  ${hidden}`] : [], ...differences.lines("different")];
  output.print(`${lines.join("\n")}\n`);
  if (differences.count > 0) throw new Error(`found ${counted(differences.count, "difference")}`);
}

async function openFile(client: TableClient, name: string, stored: Version): Promise<StoredPages> {
  const { directory, pages } = await openVersionFile(client, name, stored);
  async function compare(version: EncodedVersion, comparison: PageComparison): Promise<void> {
    let doneCount = 0;
    for (const { number, bytes, rowCount } of version.pages(directory)) {
      comparison.compare(number, bytes, await completed(pages.next()));
      doneCount += rowCount;
      version.reportPages(doneCount);
    }
  }
  return { ...pages.contents, directory, compare };
}

function checkTypes(typed: TypedColumns, schema: Schema, path: string): void {
  const stored = [...schema.keys, ...schema.columns];
  for (const [i, { name, type }] of [...typed.keys, ...typed.columns].entries()) {
    if (typeText(type) === typeText(stored[i].type)) continue;
    throw new Error(
      `the column ${JSON.stringify(name)} is ${typeText(type)} in ${path}, but ` +
        `${typeText(stored[i].type)} in the table`,
    );
  }
}

class PageComparison {
  readonly differences: SkippedKeys = new SkippedKeys();
  /** The rows of the file that the table lacks, or has with other values. */
  unequalCount = 0;

  constructor(readonly layout: RowLayout, readonly scheme: PageScheme) {}

  compare(number: number, expected: Uint8Array, stored: Uint8Array | null): void {
    if (stored !== null && compareBytes(expected, stored) === 0) return;
    const rows = stored && this.#rowsOf(number, stored);
    for (const [id, { key, rest }] of this.#rowsOf(number, expected)!) {
      const other = rows?.get(id);
      const problem = rows === null
        ? "the row's page is missing or damaged"
        : this.#difference(rest, other?.rest);
      rows?.delete(id);
      if (problem === null) continue;
      this.differences.add(problem, key);
      this.unequalCount++;
    }
    for (const { key } of rows?.values() ?? []) this.differences.add("the file lacks the row", key);
  }

  #difference(expected: WordBuffer, stored: WordBuffer | undefined): string | null {
    if (stored === undefined) return "the table lacks the row";
    // An update leaves the rows of a page in another order.
    if (compareBytes(expected.u8, stored.u8) === 0) return null;
    const cell = this.layout.cells.find((it) =>
      this.#valueOf(expected, it) !== this.#valueOf(stored, it)
    );
    return cell ? `the column ${JSON.stringify(cell.column.name)} has another value` : null;
  }

  #valueOf(row: WordBuffer, cell: Cell): string | null {
    const { layout } = this;
    if (isNullCell(row, 0, cell)) return null;
    return latin1(
      row.u8.subarray(layout.valueStartOf(row, 0, cell), layout.valueEndOf(row, 0, cell)),
    );
  }

  /** Returns null for a damaged page. */
  #rowsOf(number: number, bytes: Uint8Array): Rows | null {
    const { layout, scheme } = this;
    const page = WordBuffer.copyOf(bytes);
    if (!scheme.isIntact(page.i32, 0, bytes.length >> 2, number)) return null;
    const rows: Rows = new Map();
    const pageEnd = page.i32[scheme.headerWords - 1];
    for (let at = scheme.headerWords; at < pageEnd;) {
      const end = at + (layout.rowWords || page.i32[at]);
      const keyStart = at + layout.headWords;
      if (end <= keyStart + layout.cellWords || end > pageEnd) return null;
      const keyEnd = keyStart + layout.keyWordsAt(page, keyStart);
      if (keyEnd <= keyStart || keyEnd + layout.cellWords > end) return null;
      rows.set(latin1(page.u8.subarray(4 * keyStart, 4 * keyEnd)), {
        key: layout.keyText(page, keyStart),
        rest: new WordBuffer(page.u8.subarray(4 * keyEnd, 4 * end)),
      });
      at = end;
    }
    return rows;
  }
}
