// JSON.SET, JSON.GET, JSON.MGET and JSON.DEL for whole documents; what a document holds is its clients' business.
//
// The text is stored as it came, once it is known to be JSON. That takes some ns per byte, so it is found out before the
// shard is locked.
import { jsonFault } from "../../bytes/json_syntax.ts";
import type { ValueSource } from "../../protocol/reply_writer.ts";
import { type PinnedBlock, TYPE_JSON } from "../../store/store.ts";
import { SYNTAX, WRONG_TYPE } from "../../protocol/error_replies.ts";
import {
  CHANGE,
  CHANGE_ALL,
  type Command,
  defineCommand,
  keyAt,
  keyRange,
  READ,
  READ_EACH,
} from "../define_command.ts";
import type { CommandContext } from "../context/context.ts";

const INNER_PATH = "ERR only whole documents are stored: the path has to be $ or .";
const OPEN = 91, CLOSE = 93;

/** Whether the argument is a path to the whole document; if not, the error is the reply. */
function isRoot(c: CommandContext, index: number): boolean {
  if (c.argIs(index, "$") || c.argIs(index, ".")) return true;
  c.reply.error(INNER_PATH);
  return false;
}

/** Whether what was found is JSON; if not, the error is the reply. */
function requireJson(c: CommandContext): boolean {
  if (c.type === TYPE_JSON) return true;
  c.reply.error(WRONG_TYPE);
  return false;
}

/** JSON.SET key path value [NX | XX] */
function prepareSet(c: CommandContext): boolean {
  const hasCondition = c.argCount === 5 && (c.argIs(4, "NX") || c.argIs(4, "XX"));
  if (c.argCount > 4 && !hasCondition) {
    c.reply.error(SYNTAX);
    return false;
  }
  if (!isRoot(c, 2)) return false;
  const fault = jsonFault(c.argBytes(3));
  if (fault >= 0) c.reply.error(`ERR the value is no JSON: wrong or cut off at byte ${fault}`);
  return fault < 0;
}

function set(c: CommandContext): void {
  const isThere = c.findForChange(1) !== 0;
  if (isThere && !requireJson(c)) return;
  if (c.argCount === 5 && c.argIs(4, "NX") === isThere) return c.reply.nil();
  if (!c.string.putText(1, 3, c.defaultExpiry(1), TYPE_JSON)) return;
  c.notify("json.set", 1);
  c.reply.ok();
}

/** JSON.GET key [path]: the text, in an array if the path is `$` */
function get(c: CommandContext): void {
  if (c.argCount > 3) return c.reply.error("ERR JSON.GET takes one path and no options");
  if (c.argCount === 3 && !isRoot(c, 2)) return;
  if (c.find(1) === 0) c.reply.nil();
  else if (requireJson(c)) replyDocument(c, c.argCount === 3 && c.argIs(2, "$"));
}

function replyDocument(c: CommandContext, isInArray: boolean): void {
  if (!isInArray) return c.replyValue();
  const lengthBytes = c.openRead();
  if (lengthBytes < 0) return;
  const pinned = c.pinFound();
  if (pinned !== null) return c.reply.bulkSource(new DocumentInArray(pinned));
  const text = new Uint8Array(lengthBytes + 2);
  text[0] = OPEN;
  text.set(c.valueCopy().subarray(0, lengthBytes), 1);
  text[lengthBytes + 1] = CLOSE;
  c.reply.bulk(text, 0, text.length);
}

/** A long document with brackets around it, sent from where it is stored. */
class DocumentInArray implements ValueSource {
  readonly lengthBytes: number;

  constructor(readonly document: PinnedBlock) {
    this.lengthBytes = document.lengthBytes + 2;
  }

  piece(offset: number, bytesMax: number): Uint8Array {
    if (offset === 0) return Uint8Array.of(OPEN);
    if (offset === this.lengthBytes - 1) return Uint8Array.of(CLOSE);
    return this.document.piece(offset - 1, Math.min(bytesMax, this.lengthBytes - 1 - offset));
  }

  release(): void {
    this.document.release();
  }
}

/** JSON.MGET key [key ...] path: texts as of JSON.GET, nil where there is no JSON */
function beginMget(c: CommandContext, keys: number): boolean {
  if (!isRoot(c, c.argCount - 1)) return false;
  c.reply.array(keys);
  return true;
}

function mgetOne(c: CommandContext, index: number): void {
  if (c.find(index) === 0 || c.type !== TYPE_JSON) c.reply.nil();
  else replyDocument(c, c.argIs(c.argCount - 1, "$"));
}

/** JSON.DEL key [path] */
function del(c: CommandContext): void {
  if (c.argCount > 3) return c.reply.error(SYNTAX);
  if (c.argCount === 3 && !isRoot(c, 2)) return;
  if (c.findForChange(1) === 0) return c.reply.integer(0);
  if (!requireJson(c)) return;
  c.remove(1, "json.del");
  c.reply.integer(1);
}

export const JSON_COMMANDS: readonly Command[] = [
  defineCommand({
    name: "json.set",
    syntax: "key path value [condition(NX | XX)]",
    arity: -4,
    keys: [keyAt(1, "OW update")],
    valueArgument: 3,
    // Not CHANGE, because the text is validated before the lock is taken.
    kind: CHANGE_ALL,
    flags: ["denyoom", "slow"],
    group: "json",
    since: "1.0.0",
    complexity: "O(N), N the length of the value",
    example: "<json> $ 1",
    summary: "Store a JSON document under a key, without expiry",
    prepare: prepareSet,
    run: set,
  }),
  defineCommand({
    name: "json.get",
    syntax: "key [path]",
    arity: -2,
    keys: [keyAt(1, "RO access")],
    kind: READ,
    flags: ["fast"],
    group: "json",
    since: "1.0.0",
    complexity: "O(1)",
    summary: "Get a JSON document; with the path $ as the only element of an array",
    run: get,
  }),
  defineCommand({
    name: "json.mget",
    syntax: "key... path",
    arity: -3,
    keys: [keyRange(1, -2, "RO access")],
    kind: READ_EACH,
    flags: ["slow"],
    group: "json",
    since: "1.0.0",
    complexity: "O(N)",
    example: "<json> <json> $",
    summary: "Get the JSON documents of all the given keys",
    begin: beginMget,
    each: mgetOne,
    run: () => {},
  }),
  defineCommand({
    name: "json.del",
    syntax: "key [path]",
    arity: -2,
    keys: [keyAt(1, "RW delete")],
    kind: CHANGE,
    flags: ["fast"],
    group: "json",
    since: "1.0.0",
    complexity: "O(1)",
    summary: "Delete a JSON document",
    run: del,
  }),
  defineCommand({
    name: "json.forget",
    syntax: "key [path]",
    arity: -2,
    keys: [keyAt(1, "RW delete")],
    kind: CHANGE,
    flags: ["fast"],
    group: "json",
    since: "1.0.0",
    complexity: "O(1)",
    summary: "Delete a JSON document, as JSON.DEL does",
    run: del,
  }),
];
