// Simulates SELECT and SWAPDB in a transaction's queue, without changing the session or settings.
import { DATABASE_COUNT } from "../../limits.ts";
import type { CommandContext } from "../../commands/context/context.ts";
import type { Command } from "../../commands/command.ts";
import { COMMANDS } from "../../commands/table.ts";

const SELECT = COMMANDS.get("select");
const SWAPDB = COMMANDS.get("swapdb");

/** Tracks the database in which each queued command will run. */
export class DatabaseTracker {
  #number: number;
  readonly #table: Uint8Array;

  constructor({ session, services }: CommandContext) {
    this.#number = session.databaseNumber;
    this.#table = services.settings.databaseTable();
  }

  get database(): number {
    return this.#table[this.#number];
  }

  /** Advances past the loaded command. */
  pass(c: CommandContext, command: Command): void {
    if (command === SELECT) {
      const number = c.argInteger(1);
      if (isDatabase(number)) this.#number = number;
    } else if (command === SWAPDB) {
      const first = c.argInteger(1), second = c.argInteger(2), table = this.#table;
      if (!isDatabase(first) || !isDatabase(second)) return;
      [table[first], table[second]] = [table[second], table[first]];
    }
  }
}

function isDatabase(number: number): boolean {
  return number >= 0 && number < DATABASE_COUNT;
}
