// Pluralization for messages.

/**
 * Returns `1 file` or `2 files`. `many` is for irregular plurals: `counted(2, "entry", "entries")`.
 */
export function counted(count: number, one: string, many: string = `${one}s`): string {
  return `${count} ${count === 1 ? one : many}`;
}
