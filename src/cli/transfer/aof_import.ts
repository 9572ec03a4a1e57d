// Replays Redis's append-only files on an empty standalone server.
import { Connection, type Endpoint } from "../client/connection.ts";
import { ERROR, INTEGER, LIST } from "../client/reply_reader.ts";
import { ToolFailure } from "../tool_failure.ts";
import { AofCommands, EXPIRY_SHIFT_MS, type Words } from "./aof_commands.ts";
import { CommandBatch } from "./command_batch.ts";
import { addCommand } from "./import_commands.ts";
import { SkippedKeys } from "./skipped_keys.ts";

const EXIT_FAILED = 1;
const SCAN_COUNT = "1000";
const decoder = new TextDecoder();

type RawReply = Uint8Array | number | null | Error | RawReply[];

export interface Replayed {
  readonly keys: number;
  readonly isTruncated: boolean;
  readonly failed: SkippedKeys;
}

/**
 * Checks all files before it sends anything. Throws a ToolFailure if they are corrupt or the server
 * is not suitable.
 */
export async function importAof(
  paths: readonly string[],
  endpoint: Endpoint,
  progress: (commands: number) => void,
): Promise<Replayed> {
  using connection = new Connection(endpoint);
  await connection.open();
  // The commands may flush, swap or increment whatever the server holds.
  if (
    /^(?:db\d+:|cluster_enabled:1)/m.test(
      await connection.ask(["INFO", "keyspace", "cluster"]) as string,
    )
  ) {
    throw new ToolFailure(
      EXIT_FAILED,
      "append-only files can only be replayed on an empty standalone server; import them into one, then import from it with redis://",
    );
  }
  const commands = new AofCommands(paths), failed = new SkippedKeys();
  try {
    for (const _ of new AofCommands(paths).all());
  } catch (error) {
    throw new ToolFailure(EXIT_FAILED, `cannot import: ${(error as Error).message}`);
  }
  const batch = new CommandBatch();
  let sent = 0;
  const flush = async () => {
    for (const [i, reply] of (await exchange(connection, batch)).entries()) {
      if (reply instanceof Error) failed.add(reply.message, batch.keyTextOf(i));
    }
    progress(sent += batch.count);
    batch.clear();
  };
  for (const words of commands.all()) if (addCommand(batch, words).isFull) await flush();
  await flush();
  let keys = 0;
  for (
    const [, database] of (await connection.ask(["INFO", "keyspace"]) as string).matchAll(
      /^db(\d+):/gm,
    )
  ) {
    await connection.ask(["SELECT", database]);
    await restoreExpiryTimes(connection, commands.hasFieldTtls);
    keys += await connection.ask(["DBSIZE"]) as number;
  }
  return { keys, isTruncated: commands.isTruncated, failed };
}

/** Undoes the expiry shift in the selected database, which deletes expired keys and fields. */
async function restoreExpiryTimes(connection: Connection, hasFieldTtls: boolean): Promise<void> {
  const run = async (commands: readonly Words[]): Promise<RawReply[]> => {
    const replies = await exchange(connection, commands.reduce(addCommand, new CommandBatch()));
    const error = replies.find((reply) => reply instanceof Error);
    if (error !== undefined) {
      throw new ToolFailure(EXIT_FAILED, `cannot restore the TTLs: ${error.message}`);
    }
    return replies;
  };
  const scan = async function* (command: (cursor: string) => Words): AsyncGenerator<Uint8Array[]> {
    let cursor = "0";
    do {
      const [[next, names]] = await run([command(cursor)]) as [Uint8Array, Uint8Array[]][];
      cursor = decoder.decode(next);
      if (names.length > 0) yield names;
    } while (cursor !== "0");
  };
  /** SCAN may return a name twice, so only a time that is still shifted is changed. */
  const unshift = (
    names: Uint8Array[],
    times: RawReply[],
    command: (name: Uint8Array, time: string) => Words,
  ) =>
    run(names.flatMap((name, i) => {
      const time = Number(times[i]) - EXPIRY_SHIFT_MS;
      return time >= 0 ? [command(name, String(time))] : [];
    }));
  for await (const keys of scan((cursor) => ["SCAN", cursor, "COUNT", SCAN_COUNT])) {
    await unshift(
      keys,
      await run(keys.map((key) => ["PEXPIRETIME", key])),
      (key, time) => ["PEXPIREAT", key, time],
    );
  }
  if (!hasFieldTtls) return;
  for await (
    const keys of scan((cursor) => ["SCAN", cursor, "COUNT", SCAN_COUNT, "TYPE", "hash"])
  ) {
    for (const key of keys) {
      for await (
        const fields of scan((cursor) => ["HSCAN", key, cursor, "COUNT", SCAN_COUNT, "NOVALUES"])
      ) {
        const [times] = await run([[
          "HPEXPIRETIME",
          key,
          "FIELDS",
          String(fields.length),
          ...fields,
        ]]);
        await unshift(
          fields,
          times as RawReply[],
          (field, time) => ["HPEXPIREAT", key, time, "FIELDS", "1", field],
        );
      }
    }
  }
}

/** Sends the batch, and returns a reply for each command, with strings as bytes. */
async function exchange(connection: Connection, batch: CommandBatch): Promise<RawReply[]> {
  const read = async (): Promise<RawReply> => {
    const { replies } = connection;
    if (!replies.next()) await connection.readPart();
    if (replies.kind === ERROR) return new Error(replies.text());
    if (replies.isNull) return null;
    if (replies.kind === INTEGER) return replies.number;
    if (replies.kind !== LIST) return replies.bytes.slice(replies.start, replies.end);
    const items: RawReply[] = [];
    for (const count = replies.number; items.length < count;) items.push(await read());
    return items;
  };
  const all: RawReply[] = [], sent = connection.write(batch.from(0));
  // If writing fails, so does reading, which is awaited first.
  sent.catch(() => {});
  while (all.length < batch.count) all.push(await read());
  await sent;
  return all;
}
