// Converts the bundler's source map (ECMA-426) to the table that the server log reads. The table
// has no columns, names or text of the source, so it is far smaller, and needs no decoder.
import type { LineTable } from "../../src/startup/source_trace.ts";

export interface SourceMap {
  readonly sources: readonly string[];
  readonly mappings: string;
}

/** The offset in a bundled module at which the code of a source line starts. */
export interface LineMark {
  offset: number;
  readonly fileIndex: number;
  readonly line: number;
}

const BASE64 = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

/** Returns the marks of the unedited `code` in ascending order. */
export function lineMarksOf(code: string, { mappings }: SourceMap): LineMark[] {
  const marks: LineMark[] = [], starts = lineStartsOf(code);
  let fileIndex = 0, line = 1;
  for (const [row, segments] of mappings.split(";").entries()) {
    let offset = starts[row];
    for (const segment of segments.split(",").filter(Boolean)) {
      const [columnStep, fileStep = 0, lineStep = 0] = decodeVlq(segment);
      offset += columnStep, fileIndex += fileStep, line += lineStep;
      if (marks.length === 0 || fileStep !== 0 || lineStep !== 0) {
        marks.push({ offset, fileIndex, line });
      }
    }
  }
  return marks;
}

export function lineTableOf(code: string, marks: readonly LineMark[], map: SourceMap): LineTable {
  return {
    files: map.sources.map(portableName),
    lineStarts: lineStartsOf(code),
    steps: marks.flatMap(({ offset, fileIndex, line }, i) => {
      const before = marks[i - 1] ?? { offset: 0, fileIndex: 0, line: 0 };
      return [offset - before.offset, fileIndex - before.fileIndex, line - before.line];
    }),
  };
}

/** Removes the build machine's folders from the path of a source file or of a package's file. */
function portableName(path: string): string {
  const inPackage = /^.*?\/((?:@[^/]+\/)?[^/]+)\/(\d+\.\d+\.\d+[^/]*)\/(?!.*\/\d+\.\d+\.\d+)/;
  return path.replace(inPackage, "$1@$2/").replace(/^(\.\.\/)+/, "");
}

function lineStartsOf(code: string): number[] {
  const breaks = code.matchAll(/\r\n|[\n\r\u2028\u2029]/g);
  return [0, ...breaks.map((match) => match.index + match[0].length)];
}

/** Each digit holds five bits and a continuation bit. A number's lowest bit is its sign. */
function decodeVlq(segment: string): number[] {
  const numbers: number[] = [];
  let value = 0, shift = 0;
  for (const character of segment) {
    const digit = BASE64.indexOf(character);
    value |= (digit & 31) << shift;
    shift += 5;
    if (digit >= 32) continue;
    numbers.push(value & 1 ? -(value >>> 1) : value >>> 1);
    value = shift = 0;
  }
  return numbers;
}
