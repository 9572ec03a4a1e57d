// Flattens RESP2 replies into a list of words, for short assertions.

/**
 * Returns the values without array headers and lengths. A null is `nil`, and an error keeps its
 * `-`.
 */
export function linesOf(raw: string): string[] {
  const lines = raw.split("\r\n").slice(0, -1), words: string[] = [];
  for (let i = 0; i < lines.length; i++) {
    const line = lines[i], kind = line[0];
    if (kind === "$") words.push(line === "$-1" ? "nil" : lines[++i]);
    else if (kind === "*") { if (line === "*-1") words.push("nil"); }
    else words.push(kind === ":" || kind === "+" ? line.slice(1) : line);
  }
  return words;
}
