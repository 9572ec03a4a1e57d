// Simulates SELECT and SWAPDB in a transaction's queue, without changing the session or settings.
import { DATABASE_COUNT } from "../../limits.ts";
import type { CommandContext } from "../../commands/context/context.ts";
import type { Command } from "../../commands/command.ts";
import { COMMANDS } from "../../commands/table.ts";
import type { Settings } from "../../config/settings.ts";

const SELECT = COMMANDS.get("select");
const SWAPDB = COMMANDS.get("swapdb");

/** Tracks the database in which each queued command will run. */
export class DatabaseTracker {
  #number: number;
  readonly #settings: Settings;
  /** A copy of the database table, from the first SWAPDB on. */
  #table: Uint8Array | null = null;

  constructor({ session, services }: CommandContext) {
    this.#number = session.databaseNumber;
    this.#settings = services.settings;
  }

  get database(): number {
    return this.#table?.[this.#number] ?? this.#settings.databaseAt(this.#number);
  }

  /** Advances past the loaded command. */
  pass(c: CommandContext, command: Command): void {
    if (command === SELECT) {
      const number = c.argInteger(1);
      if (isDatabase(number)) this.#number = number;
    } else if (command === SWAPDB) {
      const first = c.argInteger(1), second = c.argInteger(2);
      if (!isDatabase(first) || !isDatabase(second)) return;
      const table = this.#table ??= this.#settings.databaseTable();
      [table[first], table[second]] = [table[second], table[first]];
    }
  }
}

function isDatabase(number: number): boolean {
  return number >= 0 && number < DATABASE_COUNT;
}
