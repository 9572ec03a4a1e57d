// Runs a JSON write: its arguments are parsed before the shards are locked, and its edits are
// stored under the lock.
import { Buffer } from "node:buffer";
import { latin1 } from "../../bytes/latin1.ts";
import { FlatBytes, joinBytes } from "../../bytes/piecewise_bytes.ts";
import { JsonError, JsonNode } from "../../json/json_node.ts";
import { TextEdits } from "../../json/text_edits.ts";
import { type NewDocument, putDocuments } from "../../keyspace/document_access.ts";
import type { ReplyWriter } from "../../protocol/reply_writer.ts";
import { type ChangeEvent, LONG_VALUE_BYTES_MAX, TYPE_JSON } from "../../store/store.ts";
import type { CommandContext } from "../context/context.ts";
import { orError, readDocument } from "./json_access.ts";
import { StepCounter } from "../../json/path_selection.ts";
import { JSON_COMMAND_STEPS_MAX, PATCHED_DOCUMENT_BYTES_MIN } from "../../limits.ts";
import { createPatch } from "../../bytes/text_patch.ts";

export type Reply = (reply: ReplyWriter) => void;

/** A document that a command is changing. */
export class Draft {
  /** The document's root, or null if the key does not exist. */
  readonly root: JsonNode | null;
  readonly edits: TextEdits;
  /** If set, this text replaces the whole document and `edits` is ignored. Null deletes the key. */
  whole: Uint8Array | null | undefined;

  /**
   * Starts a draft of the document `text`, which is null for a missing key. `steps` is the work
   * counter that all drafts of one command share.
   */
  constructor(text: Uint8Array | null, readonly steps: StepCounter) {
    this.root = text === null ? null : JsonNode.root(text);
    this.edits = new TextEdits(text ?? new Uint8Array(0));
  }
}

export interface Change {
  readonly keyIndex: number;
  /**
   * Set if the change replaces the whole document, and so only needs to know whether the key
   * exists.
   */
  readonly isBlind?: boolean;
  /**
   * Applies the change to `draft` and returns the reply. Throws a JsonError to reject the command.
   */
  apply(draft: Draft): Reply;
}

/** A command's changes, in order. The last change provides the reply. */
export interface Update {
  readonly event: ChangeEvent;
  readonly changes: readonly Change[];
}

interface Outcome {
  readonly documents: NewDocument[];
  readonly removesKey: boolean;
  readonly reply: Reply;
}

/** Stands in for a document whose content does not matter. */
const PLACEHOLDER_DOCUMENT = Uint8Array.of(48);

/**
 * The update of the running command. One variable suffices, because no other command runs between
 * `prepareUpdate()` and `runUpdate()`.
 */
let currentUpdate: Update | null = null;
/**
 * The outcome of an attempt that had to wait for memory, and the document that it was computed
 * from.
 */
let lastAttempt: { readonly outcome: Outcome; readonly text: Uint8Array } | null = null;

export function prepareUpdate(c: CommandContext, parse: (c: CommandContext) => Update): boolean {
  lastAttempt = null;
  currentUpdate = orError(c, () => parse(c)) ?? null;
  return currentUpdate !== null;
}

export function runUpdate(c: CommandContext): void {
  const { event, changes } = currentUpdate!;
  const outcome = orError(c, () => reusableOutcome(c, changes) ?? compute(c, changes));
  if (outcome != null) {
    if (outcome.removesKey) c.remove(1, "json.del");
    const { documents } = outcome;
    if (documents.length === 0 || putDocuments(c, documents, event)) outcome.reply(c.reply);
  }
  if (!c.retry.isRequested) currentUpdate = lastAttempt = null;
}

/**
 * Returns the previous attempt's outcome if the document is unchanged. Storing a large document
 * takes two attempts, and comparing it is ten times faster than scanning it again.
 */
function reusableOutcome(c: CommandContext, [{ keyIndex }]: readonly Change[]): Outcome | null {
  if (lastAttempt === null || c.findForWrite(keyIndex) === 0 || c.type !== TYPE_JSON) return null;
  const { outcome, text } = lastAttempt;
  if (c.valueBytes <= LONG_VALUE_BYTES_MAX || c.valueBytes !== text.length) return null;
  if (outcome.documents[0]?.expiresAtMs !== c.expiresAtMs) return null;
  for (let at = 0, { value } = c; at < text.length;) {
    const piece = value.piece(at, text.length - at);
    if (Buffer.compare(piece, text.subarray(at, at += piece.length)) !== 0) return null;
  }
  return outcome;
}

/**
 * Applies the changes to copies of the documents. Returns null if the handler must return at once,
 * because it has replied with an error or will be retried.
 */
function compute(c: CommandContext, changes: readonly Change[]): Outcome | null {
  const documents = new Map<string, NewDocument>(), isSingle = changes.length === 1;
  let reply!: Reply, removesKey = false, text: Uint8Array | null = null;
  const steps = new StepCounter(JSON_COMMAND_STEPS_MAX);
  lastAttempt = null;
  for (const { keyIndex, isBlind, apply } of changes) {
    const name = isSingle ? "" : latin1(c.argBytes(keyIndex)), earlier = documents.get(name);
    const ref = c.findOfTypeForWrite(keyIndex, TYPE_JSON);
    if (ref < 0) return null;
    if (earlier !== undefined) text = isBlind ? PLACEHOLDER_DOCUMENT : joinBytes(earlier.pieces);
    else if (ref === 0 || isBlind) text = ref === 0 ? null : PLACEHOLDER_DOCUMENT;
    else if ((text = readDocument(c)) === null) return null;
    // Count the copy against the work limit, because JSON.MSET copies a document for each change to
    // it.
    if (earlier !== undefined) steps.spend(0, text!.length / 4);
    const draft = new Draft(isSingle ? text : text?.slice() ?? null, steps);
    reply = apply(draft);
    removesKey = draft.whole === null;
    if (draft.whole === null || draft.whole === undefined && draft.edits.isEmpty) continue;
    const pieces = draft.whole === undefined ? draft.edits.result() : [draft.whole];
    const lengthBytes = pieces.reduce((sum, { length }) => sum + length, 0);
    if (lengthBytes > c.services.settings.valueBytesMax) throw documentTooLong();
    const expiresAtMs = ref === 0 ? c.defaultExpiry(keyIndex) : c.expiresAtMs;
    const patches = patchesOf(c, draft, pieces, lengthBytes, earlier);
    documents.set(name, { keyIndex, pieces, lengthBytes, expiresAtMs, patches });
  }
  const outcome = { documents: [...documents.values()], removesKey, reply };
  if (isSingle && text !== null) lastAttempt = { outcome, text };
  return outcome;
}

/**
 * Returns the patches of the command's changes so far to the document found last, or null if it is
 * better to log the whole result.
 */
function patchesOf(
  c: CommandContext,
  draft: Draft,
  pieces: readonly Uint8Array[],
  lengthBytes: number,
  earlier: NewDocument | undefined,
): Uint8Array[] | null {
  if (c.effects === null || draft.whole !== undefined || earlier?.patches === null) return null;
  if (lengthBytes < PATCHED_DOCUMENT_BYTES_MIN) return null;
  const { text } = draft.edits;
  const patch = createPatch(text, earlier === undefined ? c.value : new FlatBytes(text), pieces);
  const patches = [...earlier?.patches ?? [], patch];
  return patches.reduce((sum, { length }) => sum + length, 0) * 2 < lengthBytes ? patches : null;
}

export function documentTooLong(): JsonError {
  return new JsonError("ERR the document would exceed the maximum size (proto-max-bulk-len)");
}
