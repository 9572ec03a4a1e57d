// Replacements in a bundled module, which keep track of where its code came from.

/** Replaces the characters `[start, end)`. */
export interface Edit {
  readonly start: number;
  readonly end: number;
  readonly text: string;
}

/**
 * Returns the edited code, and moves each of the ascending `marks` along with its character. A mark
 * in replaced code moves to the start of the replacement. The edits must not overlap.
 */
export function applyEdits(
  code: string,
  edits: readonly Edit[],
  marks: readonly { offset: number }[] = [],
): string {
  const last: Edit = { start: code.length, end: Infinity, text: "" };
  let result = "", position = 0, next = 0;
  for (const edit of [...edits, last].sort((a, b) => a.start - b.start || a.end - b.end)) {
    for (; next < marks.length && marks[next].offset < edit.end; next++) {
      marks[next].offset = result.length + Math.min(marks[next].offset, edit.start) - position;
    }
    result += code.slice(position, edit.start) + edit.text;
    position = edit.end;
  }
  return result;
}
