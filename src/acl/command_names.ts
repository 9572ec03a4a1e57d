// The names that ACL rules may use: commands, subcommands and categories.
import { FOREIGN_CATEGORIES, isForeignCommand } from "./foreign_commands.ts";
import type { AclCommand, AclCommands } from "./acl_command.ts";

export class CommandNames {
  /** Every command and subcommand. */
  readonly all: readonly string[];
  readonly #containers = new Map<string, readonly string[]>();
  readonly #categories = new Map<string, string[]>();
  readonly #known: ReadonlySet<string>;

  constructor(readonly commands: AclCommands) {
    const all: string[] = [];
    for (const category of commands.categories) this.#categories.set(category, []);
    const add = ({ name, categories }: AclCommand) => {
      all.push(name);
      for (const category of categories) this.#categories.get(category)?.push(name);
    };
    for (const command of commands.all) {
      if (command.name.includes("|")) continue;
      add(command);
      if (command.subcommands === null) continue;
      const subcommands = [...command.subcommands.values()];
      subcommands.forEach(add);
      this.#containers.set(command.name, subcommands.map(({ name }) => name));
    }
    this.all = all;
    this.#known = new Set(all);
  }

  /**
   * Returns the command and its subcommands, or null if the name is unknown. The list is empty for
   * a command that only Redis or Valkey has.
   */
  named(name: string): readonly string[] | null {
    if (this.#known.has(name)) return [name, ...this.#containers.get(name) ?? []];
    return isForeignCommand(name) ? [] : null;
  }

  inCategory(name: string): readonly string[] | null {
    return this.#categories.get(name) ?? (FOREIGN_CATEGORIES.has(name) ? [] : null);
  }

  /** Whether `name` is a known command without subcommands. */
  isPlain(name: string): boolean {
    return this.#known.has(name) && !this.#containers.has(name);
  }
}
