// The lines about tables in the server log.

/** `database` is its number as clients see it. */
export function tableLogLine(name: string, database: number, text: string): string {
  return `table '${name}'${database === 0 ? "" : ` in database ${database}`}: ${text}`;
}
