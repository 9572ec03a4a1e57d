// CLIENT subcommands for client-side caching, with Redis's checks and error messages.
import {
  CACHING_WITHOUT_TRACKING,
  nameTooLong,
  SYNTAX,
  TRACKING_FULL,
} from "../../protocol/error_replies.ts";
import { beginsWith } from "../../pubsub/receivers.ts";
import type { Tracker, TrackingOptions } from "../../pubsub/tracking.ts";
import type { Session } from "../../session.ts";
import type { CommandRow } from "../define_command.ts";
import type { CommandContext } from "../context/context.ts";
import { compareBytes } from "../../bytes/piecewise_bytes.ts";
import { writeValue } from "../context/reply_value.ts";

const NO_SUCH_TARGET = "ERR The client ID you want redirect to does not exist";
const MODE_SWITCH_HINT =
  "before disabling tracking for this client, and then re-enabling it with a different mode.";

function trackerOf({ tracking }: Session): Tracker | null {
  return tracking as Tracker | null;
}

/** CLIENT TRACKING ON | OFF [REDIRECT id] [PREFIX prefix ...] [BCAST] [OPTIN] [OPTOUT] [NOLOOP] */
function tracking(c: CommandContext): void {
  const { services: { messages }, session, reply } = c;
  const prefixes: Uint8Array[] = [];
  const options = {
    isBroadcast: false,
    isOptIn: false,
    isOptOut: false,
    isNoLoop: false,
    prefixes,
  };
  let redirectId = 0;
  for (let i = 3; i < c.argCount; i++) {
    const hasMore = i + 1 < c.argCount;
    if (c.argIs(i, "REDIRECT") && hasMore) {
      if (redirectId !== 0) {
        return reply.error("ERR A client can only redirect to a single other client");
      }
      redirectId = c.argInteger(++i);
      if (redirectId !== redirectId) return c.failNotInteger();
      if (redirectId <= 0) return reply.error(NO_SUCH_TARGET);
    } else if (c.argIs(i, "PREFIX") && hasMore) prefixes.push(c.argBytes(++i).slice());
    else if (c.argIs(i, "BCAST")) options.isBroadcast = true;
    else if (c.argIs(i, "OPTIN")) options.isOptIn = true;
    else if (c.argIs(i, "OPTOUT")) options.isOptOut = true;
    else if (c.argIs(i, "NOLOOP")) options.isNoLoop = true;
    else return reply.error(SYNTAX);
  }
  if (c.argIs(2, "OFF")) {
    messages.tracking.end(session);
    return reply.ok();
  }
  const { keyBytesMax } = c.services.config;
  const tooLong = prefixes.find(({ length }) => length > keyBytesMax);
  if (tooLong !== undefined) return reply.error(nameTooLong("prefix", tooLong.length, keyBytesMax));
  if (!c.argIs(2, "ON")) return reply.error(SYNTAX);
  const conflict = optionsError(options, trackerOf(session));
  if (conflict !== null) return reply.error(`ERR ${conflict}`);
  if (redirectId === 0 && session.isOneRequest) {
    reply.error("ERR CLIENT TRACKING needs a connection that stays open: use TCP or WebSocket");
  } else if (redirectId === 0) {
    if (messages.tracking.begin(session, options)) reply.ok();
    else reply.error(TRACKING_FULL);
  } else if (c.isInTransaction) {
    reply.error("ERR CLIENT TRACKING with REDIRECT is not allowed inside a transaction");
  } else {
    c.park(
      messages.tracking.redirect(session, options, redirectId).then(
        (exists) => (later) => exists ? later.ok() : later.error(NO_SUCH_TARGET),
        (error: Error) => (later) => later.error(`ERR ${error.message}`),
      ),
    );
  }
}

/** Returns the error for options that conflict with each other or the current mode, or null. */
function optionsError(requested: TrackingOptions, existing: Tracker | null): string | null {
  const { isBroadcast, isOptIn, isOptOut, prefixes } = requested, oldOptions = existing?.options;
  if (!isBroadcast && prefixes.length > 0) return "PREFIX option requires BCAST mode to be enabled";
  if (oldOptions !== undefined && oldOptions.isBroadcast !== isBroadcast) {
    return `You can't switch BCAST mode on/off ${MODE_SWITCH_HINT}`;
  }
  if (isBroadcast && (isOptIn || isOptOut)) return "OPTIN and OPTOUT are not compatible with BCAST";
  if (isOptIn && isOptOut) return "You can't specify both OPTIN mode and OPTOUT mode";
  if (
    oldOptions !== undefined &&
    ((isOptIn && oldOptions.isOptOut) || (isOptOut && oldOptions.isOptIn))
  ) {
    return `You can't switch OPTIN/OPTOUT mode ${MODE_SWITCH_HINT}`;
  }
  return prefixes.length === 0 ? null : overlapError(prefixes, oldOptions?.prefixes ?? []);
}

/** Returns the error for overlapping prefixes, which would invalidate a key twice, or null. */
function overlapError(
  requested: readonly Uint8Array[],
  existing: readonly Uint8Array[],
): string | null {
  const colliding = overlappingPrefixes([...existing, ...requested]);
  const prefix = requested.find((each) => colliding.has(each));
  if (prefix === undefined) return null;
  const collides = (each: Uint8Array) => beginsWith(each, prefix) || beginsWith(prefix, each);
  const old = existing.find(collides),
    text = (bytes: Uint8Array) => new TextDecoder().decode(bytes);
  const other = old ?? requested.find((each) => each !== prefix && collides(each))!;
  const which = old === undefined ? "another provided" : "an existing";
  return `Prefix '${text(prefix)}' overlaps with ${which} prefix '${text(other)}'. ` +
    "Prefixes for a single client must not overlap.";
}

/** Returns the prefixes that overlap another one. Sorting makes them adjacent. */
function overlappingPrefixes(prefixes: readonly Uint8Array[]): ReadonlySet<Uint8Array> {
  const colliding = new Set<Uint8Array>();
  let shortest: Uint8Array | null = null;
  for (const prefix of prefixes.toSorted(compareBytes)) {
    if (shortest !== null && beginsWith(prefix, shortest)) colliding.add(shortest).add(prefix);
    else shortest = prefix;
  }
  return colliding;
}

/** CLIENT CACHING YES | NO. Applies to the next command or transaction. */
function caching(c: CommandContext): void {
  const tracker = trackerOf(c.session), isYes = c.argIs(2, "YES");
  if (tracker === null) return c.reply.error(CACHING_WITHOUT_TRACKING);
  if (!isYes && !c.argIs(2, "NO")) return c.reply.error(SYNTAX);
  const { isOptIn, isOptOut } = tracker.options;
  if (isYes ? !isOptIn : !isOptOut) {
    const [word, mode] = isYes ? ["YES", "OPTIN"] : ["NO", "OPTOUT"];
    return c.reply.error(
      `ERR CLIENT CACHING ${word} is only valid when tracking is enabled in ${mode} mode.`,
    );
  }
  tracker.isCaching = true;
  c.reply.ok();
}

/** CLIENT TRACKINGINFO */
function trackingInfo({ reply, session }: CommandContext): void {
  const tracker = trackerOf(session), flags = tracker === null ? ["off"] : flagsOf(tracker);
  writeValue(reply, {
    flags: new Set(flags),
    redirect: tracker === null ? -1 : tracker.redirectId,
    prefixes: (tracker?.options.prefixes ?? []).toSorted(compareBytes),
  });
}

function flagsOf({ options, isCaching, isBroken }: Tracker): string[] {
  const flags = ["on"];
  if (options.isBroadcast) flags.push("bcast");
  if (options.isOptIn) flags.push("optin", ...isCaching ? ["caching-yes"] : []);
  if (options.isOptOut) flags.push("optout", ...isCaching ? ["caching-no"] : []);
  if (options.isNoLoop) flags.push("noloop");
  if (isBroken) flags.push("broken_redirect");
  return flags;
}

const TRACKING_SUBCOMMAND = {
  flags: ["noscript", "loading", "stale", "while_paused"],
  complexity: "O(1)",
} as const;

export const TRACKING_COMMANDS: readonly CommandRow[] = [
  {
    ...TRACKING_SUBCOMMAND,
    name: "client|tracking",
    syntax: "status(ON | OFF) [REDIRECT=client-id:integer] [{PREFIX=prefix}...] [BCAST] " +
      "[OPTIN] [OPTOUT] [NOLOOP]",
    since: "6.0.0",
    summary: "Enable or disable invalidations for client-side caching",
    run: tracking,
  },
  {
    ...TRACKING_SUBCOMMAND,
    name: "client|caching",
    syntax: "mode(YES | NO)",
    since: "6.0.0",
    summary: "Choose whether the next command's keys are tracked",
    run: caching,
  },
  {
    ...TRACKING_SUBCOMMAND,
    name: "client|trackinginfo",
    since: "6.2.0",
    summary: "Return the connection's tracking state",
    run: trackingInfo,
  },
  {
    ...TRACKING_SUBCOMMAND,
    name: "client|getredir",
    since: "6.0.0",
    summary: "Return the client that receives this connection's invalidations",
    run: (c) => c.reply.integer(trackerOf(c.session)?.redirectId ?? -1),
  },
];
