// A set of commands, numbered, with look-ups by name and by request.
import type { RequestBatch } from "../protocol/request_batch.ts";
import type { AclCommands } from "../acl/acl_command.ts";
import type { Command } from "./command.ts";
import { CATEGORIES } from "./command_definition.ts";
import { CommandLookup } from "./command_lookup.ts";

export class CommandTable implements AclCommands {
  /** Commands and subcommands by number. The top-level commands come first. */
  readonly all: readonly Command[];
  readonly categories: readonly string[] = CATEGORIES;
  /** Finds the number of a top-level command. */
  readonly lookup: CommandLookup;
  readonly #byName: ReadonlyMap<string, Command>;
  /** By command number: a container's subcommands, and a lookup of their index. */
  readonly #containers: readonly ({ commands: Command[]; lookup: CommandLookup } | null)[];

  /** Assigns the commands their numbers. Throws if a name occurs twice. */
  constructor(readonly topLevel: readonly Command[]) {
    const subcommands = topLevel.flatMap((command) => [...command.subcommands?.values() ?? []]);
    this.all = [...topLevel, ...subcommands];
    this.all.forEach((command, number) => command.number = number);
    this.lookup = new CommandLookup(topLevel.map(({ name }) => name));
    this.#containers = topLevel.map(({ subcommands }) =>
      subcommands &&
      { commands: [...subcommands.values()], lookup: new CommandLookup([...subcommands.keys()]) }
    );
    this.#byName = new Map(this.all.map((command) => [command.name, command]));
  }

  /** Returns the command with this lower-case name or `container|subcommand`, or null. */
  find(name: string): Command | null {
    return this.#byName.get(name) ?? null;
  }

  /** Returns the command with this name. Throws if there is none. */
  get(name: string): Command {
    const command = this.find(name);
    if (command === null) throw new Error(`Cannot find command: there is none named ${name}`);
    return command;
  }

  /**
   * Returns the command or subcommand named by the request that starts at argument `first`, or null
   * if either name is unknown. A container without arguments resolves to itself.
   */
  resolve(batch: RequestBatch, first: number, argCount: number): Command | null {
    const { view, bytes, argStart, argEnd } = batch;
    const number = this.lookup.find(view, bytes, argStart[first], argEnd[first]);
    if (number < 0) return null;
    const container = this.#containers[number];
    if (container === null || argCount < 2) return this.all[number];
    const index = container.lookup.find(view, bytes, argStart[first + 1], argEnd[first + 1]);
    return index < 0 ? null : container.commands[index];
  }
}
