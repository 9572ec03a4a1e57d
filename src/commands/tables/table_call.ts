// The arguments of TABLE.GET, and the columns that they select.
import { latin1 } from "../../bytes/latin1.ts";
import { SYNTAX } from "../../protocol/error_replies.ts";
import type { ReplyWriter } from "../../protocol/reply_writer.ts";
import { COLUMNS_MAX, KEY_COLUMNS_MAX } from "../../table_format/schema.ts";
import { TableError } from "../../table_format/table_error.ts";
import type { CommandContext } from "../context/context.ts";
import type { ReplyOwner } from "../context/reserved_reply.ts";
import { ArgumentCopy } from "../rows/argument_copy.ts";
import type { IdArguments } from "./id_reader.ts";
import type { ReadCall } from "./read_attempts.ts";
import type { RowReading } from "./row_reading.ts";
import { Selection } from "./selection.ts";
import { nameAt, TableStore } from "./table_store.ts";

const FORMATS = ["ARROW", "FP32", "FP64", "WITHVERSION"] as const;
/** The longest text of a selection's names. */
const SELECTION_BYTES_MAX = 2 ** 20;
const decoder = new TextDecoder("utf-8", { ignoreBOM: true });

/** The parts of a call that stay valid while it yields. */
export interface TableCall
  extends
    ReplyOwner,
    IdArguments,
    Pick<CommandContext, "store" | "services" | "nowMs" | "readClock" | "isInScript">,
    Pick<ReadCall, "tables" | "name"> {
  /** 0 for the served version. */
  readonly number: number;
  /** The arguments with the names of COLUMNS, which are none without that option. */
  readonly firstName: number;
  readonly nameCount: number;
  readonly format: typeof FORMATS[number] | null;
  /** A writer of the client's kind, if the reply has maps. */
  readonly writer: ReplyWriter | null;
}

/** TABLE.GET name [VERSION n] [COLUMNS count column...] [format] IDS id... | PACKED count buffer... */
export function parseCall(c: CommandContext): TableCall {
  const { argCount, store, services, runners, session, isInTransaction, nowMs } = c;
  const name = nameAt(c, 1);
  let number = 0;
  let firstName = 0;
  let nameCount = 0;
  let format: TableCall["format"] = null;
  let at = 2;
  while (at < argCount && !c.argIs(at, "IDS") && !c.argIs(at, "PACKED")) {
    const word: TableCall["format"] = format === null ? formatAt(c, at) : null;
    const value = word === null && at + 1 < argCount ? c.argInteger(at + 1) : NaN;
    if (word !== null) {
      format = word;
      at++;
    } else if (c.argIs(at, "VERSION") && number === 0 && value > 0) {
      number = value;
      at += 2;
    } else if (c.argIs(at, "COLUMNS") && nameCount === 0 && value > 0) {
      firstName = at + 2;
      nameCount = value;
      at = firstName + nameCount;
    } else throw TableError.of(SYNTAX);
  }
  if (at >= argCount) throw TableError.of(SYNTAX);
  const isPacked = c.argIs(at, "PACKED");
  const packedCount = isPacked && at + 1 < argCount ? c.argInteger(at + 1) : null;
  if (isPacked && !(packedCount !== null && packedCount >= 0)) throw TableError.of(SYNTAX);
  return {
    store,
    services,
    runners,
    session,
    isInTransaction,
    isInScript: c.isInScript,
    nowMs,
    readClock: c.readClock,
    tables: TableStore.of(c),
    name,
    number,
    firstName,
    nameCount,
    format,
    writer: format === null || format === "WITHVERSION" ? modelOf(c.reply) : null,
    args: new ArgumentCopy(c),
    first: at + (isPacked ? 2 : 1),
    packedCount,
  };
}

/** The client's writer serves others between time slices. The model only creates writers, so it needs no buffer. */
function modelOf(reply: ReplyWriter): ReplyWriter {
  const model = reply.createDetached!();
  model.out.close();
  return model;
}

function formatAt(c: CommandContext, at: number): TableCall["format"] {
  for (const format of FORMATS) if (c.argIs(at, format)) return format;
  return null;
}

export function selectionOf(
  { args, firstName, nameCount, format }: TableCall,
  { selections, schema, layout }: RowReading,
): Selection {
  let text: string = format ?? "";
  if (nameCount > 0) {
    const offsets = args.offsets.subarray(firstName, firstName + nameCount + 1);
    const names = args.text.subarray(offsets[0], offsets[nameCount]);
    if (nameCount > 2 * COLUMNS_MAX + KEY_COLUMNS_MAX || names.length > SELECTION_BYTES_MAX) {
      throw new TableError("COLUMNS names more columns than a table can have");
    }
    text += ` ${nameCount}`;
    for (let i = 0; i < nameCount; i++) text += ` ${offsets[i + 1] - offsets[i]}`;
    text += ` ${latin1(names)}`;
  }
  let selection = selections.get(text);
  if (selection === undefined) {
    const selected = Array.from(
      { length: nameCount },
      (_, i) => decoder.decode(args.at(firstName + i)),
    );
    selection = new Selection(schema, layout, nameCount === 0 ? null : selected);
    selections.set(text, selection);
  }
  return selection;
}
