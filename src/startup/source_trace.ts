// Translates the stack traces in the server log from the minified bundle to the source.
//
// Deno could apply a source map by itself, but would hold it in each thread. Here only the main
// thread reads a module's table, when a trace first names that module.

/** The file `NAME.js.lines`, which the build writes next to each module. */
export interface LineTable {
  readonly files: readonly string[];
  /** The offset of each line of the module. */
  readonly lineStarts: readonly number[];
  /** For each run of code, the changes of its offset, its index in `files`, and its source line. */
  readonly steps: readonly number[];
}

/** Clients can write to the log, so the module's name must not lead out of the bundle. */
const FRAME = /(?<=^ {4}at ).*?\/((?:threads\/|node\/)?[\w-]+\.js):(\d+):(\d+)\)?$/gm;
const tables = new Map<string, LineTable>();

/** Replaces each frame of the bundle in `text` with its source file and line. Never throws. */
export function withSourceTrace(text: string): string {
  return text.replace(FRAME, (frame, module: string, row: string, column: string) => {
    try {
      return sourceLineOf(tableOf(module), Number(row), Number(column)) ?? frame;
    } catch {
      // The server runs from source, or cannot read the table.
      return frame;
    }
  });
}

function tableOf(module: string): LineTable {
  // In the bundle, this code is in the top folder.
  const read = () => JSON.parse(Deno.readTextFileSync(new URL(`${module}.lines`, import.meta.url)));
  return tables.getOrInsertComputed(module, read);
}

function sourceLineOf(table: LineTable, row: number, column: number): string | null {
  const { files, lineStarts, steps } = table, wanted = lineStarts[row - 1] + column - 1;
  let offset = 0, fileIndex = 0, line = 0;
  for (let i = 0; i < steps.length && (offset += steps[i]) <= wanted; i += 3) {
    fileIndex += steps[i + 1];
    line += steps[i + 2];
  }
  return line === 0 ? null : `${files[fileIndex]}:${line}`;
}
