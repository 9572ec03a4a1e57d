// DEBUG and its subcommands, for testing servers and clients.
import type { CommandContext } from "../context/context.ts";
import { type CommandRow, defineCommands } from "../define_command.ts";
import { SYNTAX } from "../../protocol/error_replies.ts";
import { idleS } from "../keys/key_access.ts";
import { kindOf } from "../value_kinds.ts";
import { debugProtocol } from "./debug_protocol.ts";

/** The longest DEBUG SLEEP, so that a mistyped argument cannot stall a worker for long. */
const SLEEP_S_MAX = 20;

/** DEBUG SLEEP seconds: blocks this worker and all its clients. */
function sleep(c: CommandContext): void {
  const seconds = Number(c.argText(2));
  if (!(seconds >= 0)) return c.reply.error("ERR value is not a valid float");
  const word = new Int32Array(new SharedArrayBuffer(4));
  Atomics.wait(word, 0, 0, Math.min(seconds, SLEEP_S_MAX) * 1000);
  c.reply.ok();
}

/** DEBUG SET-ACTIVE-EXPIRE 0 | 1: turns background expiry off or on. */
function setActiveExpire(c: CommandContext): void {
  const value = c.argInteger(2);
  if (value !== 0 && value !== 1) return c.reply.error(SYNTAX);
  c.services.settings.isActiveExpire = value === 1;
  c.reply.ok();
}

/** DEBUG OBJECT key */
function debugObject(c: CommandContext): void {
  c.peekLocked(2, () => {
    if (c.ref === 0) return c.reply.error("ERR no such key");
    c.reply.status(
      `Value at:0x${(c.ref * 8).toString(16)} refcount:1 encoding:${
        kindOf(c).representation
      } serializedlength:${c.valueBytes} ` +
        `lru:${c.store.accessClockOf(c.shard)} lru_seconds_idle:${idleS(c)} ` +
        `shard:${c.shard.number} bytes:${c.store.bytesOf(c.shard, c.ref)}`,
    );
  });
}

const TAKES_ONE_ARGUMENT = { arity: 3, flags: ["protected"], unlistedFlags: ["loading"] } as const;

const DEBUG_SUBCOMMANDS: readonly CommandRow[] = [
  {
    ...TAKES_ONE_ARGUMENT,
    name: "debug|protocol",
    since: "6.0.0",
    summary: "Return a sample of a RESP type",
    run: debugProtocol,
  },
  {
    name: "debug|sleep",
    arity: 3,
    flags: ["protected", "slow"],
    unlistedFlags: ["loading", "no_multi"],
    summary: `Stall this worker for up to ${SLEEP_S_MAX} seconds`,
    run: sleep,
  },
  {
    ...TAKES_ONE_ARGUMENT,
    name: "debug|set-active-expire",
    family: "expiry",
    summary: "Enable or disable background expiry",
    run: setActiveExpire,
  },
  {
    ...TAKES_ONE_ARGUMENT,
    name: "debug|object",
    summary: "Return low-level information about a key",
    run: debugObject,
  },
];

export const DEBUG_COMMANDS = defineCommands("server", [
  {
    name: "debug",
    flags: ["admin", "noscript", "loading", "stale", "protected"],
    summary: "Commands for testing",
    subcommands: DEBUG_SUBCOMMANDS,
  },
]);
