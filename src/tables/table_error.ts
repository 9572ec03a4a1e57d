// An expected failure of work on a table. Its message becomes an error reply, or a tool's error.

export class TableError extends Error {
  constructor(message: string, readonly code: string = "ERR") {
    super(message);
  }

  /** Takes the text of an error reply, which starts with its code. */
  static of(reply: string): TableError {
    const codeEnd = reply.indexOf(" ");
    return new TableError(reply.slice(codeEnd + 1), reply.slice(0, codeEnd));
  }

  /** Returns a caught `TableError`, and throws any other error again. */
  static from(error: unknown): TableError {
    if (error instanceof TableError) return error;
    throw error;
  }

  get reply(): string {
    return `${this.code} ${this.message}`;
  }
}

export function unreadableFile(fileName: string, reason: string): TableError {
  return new TableError(`the table's file ${fileName} cannot be read: ${reason}`);
}
