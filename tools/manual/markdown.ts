// Text as cells of Markdown's tables take it.

/** `text` as code within a cell. */
export function code(text: string): string {
  return `\`${escaped(text)}\``;
}

/** `text` within a cell, which a bar would end. */
export function escaped(text: string): string {
  return text.replaceAll("|", "\\|");
}
