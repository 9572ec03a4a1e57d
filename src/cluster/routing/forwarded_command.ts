// Copies a client's command into the form in which another node runs it.
import { joinPieces, type PiecewiseBytes } from "../../bytes/piecewise_bytes.ts";
import { slotOf } from "../../bytes/slots.ts";
import type { Command } from "../../commands/command.ts";
import type { CommandContext } from "../../commands/context/context.ts";
import { findArguments } from "../../protocol/key_spec.ts";
import type { BatchedCommand } from "../command_batch.ts";
import { userPrefix } from "./forwarded_user.ts";

const encoder = new TextEncoder();

type Client = Pick<CommandContext, "session" | "services">;

export interface ForwardedCommand extends BatchedCommand {
  /** Whether the command may be repeated if it gets no reply. */
  readonly isRead: boolean;
  readonly isScript?: boolean;
  /** The slots of a write's keys, if it has any. Absent for a command that writes nothing. */
  readonly writtenSlots?: readonly number[] | undefined;
}

/** Returns the loaded command, whose reply the owner shapes as it would for its own client. */
export function forwardedCommand(c: CommandContext, command: Command): ForwardedCommand {
  const args = argumentsOf(c);
  // The other node may not have the script.
  const text = command.name.startsWith("evalsha")
    ? c.store.scripts.find(c.argText(1).toLowerCase())
    : null;
  if (text !== null) args.splice(0, 2, encoder.encode(command.name.replace("sha", "")), text);
  return {
    ...onBehalf(c, args, takesUser(command)),
    isRead: command.has("readonly"),
    isScript: command.needsLua,
    writtenSlots: command.mayWrite ? slotsOfKeys(c, command) : undefined,
  };
}

/** Like `forwardedCommand()`, for a read that has begun, and may access keys that it does not name. */
export function readOnBehalf(client: Client, args: readonly Uint8Array[]): ForwardedCommand {
  return { ...onBehalf(client, args, true), isRead: true };
}

/** Whether the other node gets the user's permissions, to check the keys that the command does not name. */
export function takesUser(command: Command): boolean {
  return command.needsLua || command.has("always_forward");
}

function onBehalf(
  { session, services }: Client,
  args: readonly Uint8Array[],
  hasUser: boolean,
): BatchedCommand {
  const isRestricted = hasUser && session.permissions !== null;
  return {
    args: isRestricted ? [...userPrefix(services.users, session.user), ...args] : args,
    isResp2: session.protocolVersion === 2 && !session.speaksJson,
    isGlide: session.isGlide,
  };
}

/** Copies the arguments, because the batch is reused for other clients while this command waits. */
function argumentsOf({ batch, first, argCount }: CommandContext): Uint8Array[] {
  const { bytes, argStart, argEnd, stagedArg, stagedValue } = batch;
  return Array.from({ length: argCount }, (_, i) => {
    if (first + i !== stagedArg) return bytes.slice(argStart[first + i], argEnd[first + i]);
    // This argument was received directly into the store.
    const value = stagedValue as unknown as PiecewiseBytes & { readonly lengthBytes: number };
    return joinPieces(value, 0, value.lengthBytes);
  });
}

function slotsOfKeys(c: CommandContext, { keys }: Command): number[] {
  const { count, positions } = findArguments(keys, c.batch, c.first, c.argCount);
  return Array.from({ length: count }, (_, i) => slotOf(c.argBytes(positions[i])));
}
