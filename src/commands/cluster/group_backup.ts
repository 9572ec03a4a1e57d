// CLUSTER BACKUP, through which `mayfly cluster backup` reads a primary's keys and its tables' files.
import { SYNTAX } from "../../protocol/error_replies.ts";
import { manifestsAdded } from "../../store/store.ts";
import { parseFileName } from "../../table_format/file_format.ts";
import { TableError } from "../../table_format/table_error.ts";
import type { CommandContext, Finish } from "../context/context.ts";
import { writeValue } from "../context/reply_value.ts";
import type { Services } from "../services.ts";
import { askManager } from "../tables/manager_requests.ts";
import { askClusterThread } from "./operator_commands.ts";

const PIECE_BYTES = 2 ** 19;
/** A backup renews its pin with each piece that it reads. */
const PIN_MS = 10_000;

type Piece = string | Uint8Array | null;

/** CLUSTER BACKUP [id [file offset]] */
export function backup(c: CommandContext): void {
  const { store, services, argCount } = c;
  // A backup has all keys, and the password hashes of users.
  if (c.session.permissions !== null) {
    return c.reply.error("NOPERM a backup needs a user with access to all keys and commands");
  }
  const id = argCount === 2 ? null : c.argText(2);
  const fileName = argCount === 5 ? c.argText(3) : "";
  const offset = argCount === 5 ? c.argInteger(4) : 0;
  if (argCount > 3 && (parseFileName(fileName) === null || !(offset >= 0))) {
    return c.reply.error(SYNTAX);
  }
  async function read(): Promise<Piece> {
    // The files that the backup's manifests name must outlast it.
    if (store.shards.some(manifestsAdded)) {
      await askManager(services, "pinForBackup", "cluster", PIN_MS);
    }
    return await (fileName === ""
      ? keysPiece(services, id)
      : filePiece(services, fileName, offset));
  }
  c.park(
    read().then(
      (piece): Finish => (reply) => writeValue(reply, piece),
      (error): Finish => (reply) => reply.error(TableError.from(error).reply),
    ),
  );
}

/** Resolves to the ID of a new backup, or to the next piece of the one with this ID. */
async function keysPiece(services: Services, id: string | null): Promise<Piece> {
  const request = id === null
    ? { type: "backup-start" } as const
    : { type: "backup-read", id } as const;
  const { error, value } = await askClusterThread(services, request);
  if (error !== null) throw new TableError(error);
  return value as Piece;
}

async function filePiece(
  { tableFolder }: Services,
  fileName: string,
  offset: number,
): Promise<Piece> {
  using file = tableFolder.open(fileName);
  if (offset >= file.bytes) return null;
  const bytes = new Uint8Array(Math.min(PIECE_BYTES, file.bytes - offset));
  await file.readInPool(bytes, offset);
  return bytes;
}
