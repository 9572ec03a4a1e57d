// The terminal's width, for laying out --help.

/** Returns the width in columns, or null if there is no terminal or its width is unknown. */
export function terminalColumns(): number | null {
  try {
    return Deno.consoleSize().columns || null;
  } catch {
    return null;
  }
}
