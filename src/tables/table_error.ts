// An expected failure of work on a table. Its message becomes an error reply, or a tool's error.

export class TableError extends Error {
  /** Takes one of Redis's replies that start with `ERR`. */
  static of(reply: string): TableError {
    return new TableError(reply.slice("ERR ".length));
  }
}
