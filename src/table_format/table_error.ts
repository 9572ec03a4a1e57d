// An expected failure of work on a table. Its message becomes an error reply, or a tool's error.

/** The code with which a cluster's new primary asks a load to write its files again. */
export const LOST_FILE = "NOFILE";
export const NO_SUCH_FILE = "it does not exist";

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

/** A cluster's node fetches such a file again. */
export class UnreadableFile extends TableError {
  constructor(readonly fileName: string, readonly reason: string) {
    super(`the table's file ${fileName} cannot be read: ${reason}`);
  }

  get isMissing(): boolean {
    return this.reason === NO_SUCH_FILE;
  }
}

export class DamagedPage extends UnreadableFile {
  constructor(fileName: string, page: number) {
    super(fileName, `its page ${page} is damaged`);
  }
}

export function unreadableFile(fileName: string, reason: string): UnreadableFile {
  return new UnreadableFile(fileName, reason);
}
