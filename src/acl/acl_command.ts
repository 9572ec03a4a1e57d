// What ACL rules and permission checks need to know about a command.
import type { KeySpec } from "../protocol/key_spec.ts";
import type { RequestBatch } from "../protocol/request_batch.ts";

export interface AclCommand {
  /** The index in `AclCommands.all`. */
  readonly number: number;
  /** A subcommand is named `container|subcommand`. */
  readonly name: string;
  readonly categories: readonly string[];
  readonly keySpecs: readonly KeySpec[];
  /** Whether the key at `firstKey` is the only one. */
  readonly hasOneKey: boolean;
  readonly firstKey: number;
  /** False for commands such as AUTH, which every user may run. */
  readonly needsAuth: boolean;
  readonly definition: { readonly channels?: KeySpec; readonly channelPatterns?: KeySpec };
  /** Null unless the command is a container. */
  readonly subcommands: ReadonlyMap<string, AclCommand> | null;
  hasArity(argCount: number): boolean;
}

export interface AclCommands {
  /** Commands and subcommands, by number. */
  readonly all: readonly AclCommand[];
  readonly categories: readonly string[];
  /** The command or subcommand that a request names, or null. */
  resolve(batch: RequestBatch, first: number, argCount: number): AclCommand | null;
}
