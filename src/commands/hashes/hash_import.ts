// HIMPORT, which replaces hashes with values whose field names the connection has sent before.
import { slotOf } from "../../bytes/slots.ts";
import { RowValues } from "../../keyspace/row_values.ts";
import type { Session } from "../../session.ts";
import { TYPE_HASH } from "../../store/store.ts";
import type { CommandContext, Finish } from "../context/context.ts";
import { CHANGE, defineCommands, keyAt } from "../define_command.ts";
import { columnOf } from "../rows/column.ts";
import type { KeyOwners } from "../services.ts";
import { type Fieldset, Fieldsets } from "./fieldsets.ts";

const KEY = 2;
const FIRST_VALUE = 4;
/** Clients prepare the fieldset again when they see exactly this text. */
const NO_FIELDSET = "ERR no such fieldset";
const WRONG_COUNT = "ERR value count does not match fieldset field count";
const encoder = new TextEncoder();

/** A script has fieldsets of its own, for the duration of its call. */
function ownerOf(c: CommandContext): Pick<Session, "fieldsets"> {
  return c.isInScript ? c.script : c.session;
}

function fieldsetsOf(c: CommandContext): Fieldsets {
  const owner = ownerOf(c);
  owner.fieldsets ??= new Fieldsets();
  return owner.fieldsets as Fieldsets;
}

/** HIMPORT PREPARE fieldset field [field ...] */
function prepare(c: CommandContext): void {
  const fields = Array.from({ length: c.argCount - 3 }, (_, i) => c.argBytes(3 + i));
  const error = fieldsetsOf(c).set(c.argBytes(2), fields);
  if (error === null) c.reply.ok();
  else c.reply.error(error);
}

/** Returns the fieldset of HIMPORT SET, or an error. */
function fieldsetOf(c: CommandContext): Fieldset | string {
  const fieldset = fieldsetsOf(c).get(c.argBytes(KEY + 1));
  if (fieldset === undefined) return NO_FIELDSET;
  return fieldset.starts.length === c.argCount - FIRST_VALUE ? fieldset : WRONG_COUNT;
}

/** HIMPORT SET key fieldset value [value ...] */
function set(c: CommandContext): void {
  if (c.findOfTypeForWrite(KEY, TYPE_HASH) < 0) return;
  const fieldset = fieldsetOf(c);
  if (typeof fieldset === "string") return c.reply.error(fieldset);
  const values = new RowValues(fieldset, c.batch.view);
  for (let i = 0; i < values.count; i++) {
    values.starts[i] = c.argStart(FIRST_VALUE + i);
    values.ends[i] = c.argEnd(FIRST_VALUE + i);
  }
  if (!c.hasLogSpace(values.logBytes)) return;
  c.rows.begin(values);
  if (c.rows.write(KEY, values, true, 0)) c.reply.ok();
}

/** The key's owner lacks the connection's fieldsets, so it gets the same write as HSETROWS. */
async function forwardSet(c: CommandContext, owners: KeyOwners): Promise<Finish> {
  const fieldset = fieldsetOf(c);
  if (typeof fieldset === "string") return (reply) => reply.error(fieldset);
  const { text, starts, ends } = fieldset;
  const words = (...texts: string[]): Uint8Array[] => texts.map((each) => encoder.encode(each));
  const key = c.argBytes(KEY).slice();
  const args = [...words("HSETROWS", "1"), key, ...words("REPLACE", "FIELDS", `${starts.length}`)];
  for (let i = 0; i < starts.length; i++) {
    args.push(text.subarray(starts[i], ends[i]), ...words("BYTES"));
    args.push(columnOf(c.argBytes(FIRST_VALUE + i)));
  }
  const error = await owners.write([slotOf(key)], () => args);
  return (reply) => error === null ? reply.ok() : reply.error(error);
}

/** HIMPORT DISCARDALL */
function discardAll(c: CommandContext): void {
  c.reply.integer(fieldsetsOf(c).count);
  ownerOf(c).fieldsets = null;
}

const CHANGES_FIELDSETS = {
  flags: ["fast", "no_keyspace"],
  tips: "request_policy:all_shards",
} as const;

export const HASH_IMPORT_COMMANDS = defineCommands("hash", [{
  name: "himport",
  since: "8.10.0",
  summary: "Store hashes whose field names were sent before",
  subcommands: [
    {
      ...CHANGES_FIELDSETS,
      name: "himport|prepare",
      syntax: "fieldset field...",
      complexity: "O(N)",
      summary: "Define a list of field names for this connection",
      run: prepare,
    },
    {
      name: "himport|set",
      syntax: "key fieldset value...",
      keys: [keyAt(KEY, "OW update")],
      kind: CHANGE,
      flags: ["denyoom"],
      complexity: "O(N)",
      summary: "Replace a hash with one value for each field of a fieldset",
      runOnOwners: forwardSet,
      run: set,
    },
    {
      ...CHANGES_FIELDSETS,
      name: "himport|discard",
      syntax: "fieldset",
      complexity: "O(1)",
      summary: "Delete a fieldset of this connection",
      run: (c) => c.reply.integer(fieldsetsOf(c).delete(c.argBytes(2)) ? 1 : 0),
    },
    {
      ...CHANGES_FIELDSETS,
      name: "himport|discardall",
      complexity: "O(N)",
      summary: "Delete all fieldsets of this connection",
      run: discardAll,
    },
  ],
}]);
