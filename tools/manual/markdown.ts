// Escaping for Markdown table cells.

/** Formats `text` as inline code in a cell. */
export function code(text: string): string {
  return `\`${escaped(text)}\``;
}

/** Escapes `|`, which would end the cell. */
export function escaped(text: string): string {
  return text.replaceAll("|", "\\|");
}
