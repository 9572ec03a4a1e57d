// Replays Redis's append-only files on an empty standalone server.
import { type Endpoint, ErrorReply } from "../client/connection.ts";
import { AofCommands, EXPIRY_SHIFT_MS } from "./aof_commands.ts";
import { UNREADABLE_MODULE_DATA } from "./import_target.ts";
import type { Words } from "./log_reader.ts";
import { type RawReply, Replayer, SCAN_COUNT } from "./replayer.ts";
import { SkippedKeys } from "./skipped_keys.ts";

export interface Replayed {
  readonly keys: number;
  readonly isTruncated: boolean;
  readonly failed: SkippedKeys;
}

/**
 * Replays the files, after checking all of them. Throws if they are corrupt or the target is
 * unsuitable.
 */
export async function importAof(
  paths: readonly string[],
  endpoint: Endpoint,
  progress: (commands: number) => void,
): Promise<Replayed> {
  const commands = new AofCommands(paths), failed = new SkippedKeys();
  using target = new Replayer(endpoint, failed);
  // The target must be empty, because the commands may flush, swap or increment whatever it holds.
  await target.openEmpty("an append-only file");
  try {
    for (const _ of new AofCommands(paths).all());
  } catch (error) {
    throw new Error(`cannot import: ${(error as Error).message}`);
  }
  // Ignore a denied CLIENT REPLAY. Only a few stream commands then fail, and they are reported.
  await target.ask(["CLIENT", "REPLAY", "ON"]).catch((error) => {
    if (!(error instanceof ErrorReply)) throw error;
  });
  let count = 0;
  for (const words of commands.all()) {
    target.add(words);
    count++;
    if (!target.isFull) continue;
    await target.flush();
    progress(count);
  }
  await target.flush();
  for (const name of commands.unreadable) failed.add(UNREADABLE_MODULE_DATA, name);
  let keys = 0;
  const keyspace = String(await target.ask(["INFO", "keyspace"]));
  for (const [, database] of keyspace.matchAll(/^db(\d+):/gm)) {
    await target.ask(["SELECT", database]);
    await restoreExpiryTimes(target, commands.hasFieldTtls);
    keys += await target.ask(["DBSIZE"]) as number;
  }
  return { keys, isTruncated: commands.isTruncated, failed };
}

/** Undoes the expiry shift in the selected database, which deletes expired keys and fields. */
async function restoreExpiryTimes(target: Replayer, hasFieldTtls: boolean): Promise<void> {
  /** Shifts expiry times back. SCAN may return a name twice, so unshifted times are skipped. */
  const unshift = (
    names: Uint8Array[],
    times: RawReply[],
    command: (name: Uint8Array, time: string) => Words,
  ) =>
    target.run(names.flatMap((name, i) => {
      const time = Number(times[i]) - EXPIRY_SHIFT_MS;
      return time >= 0 ? [command(name, String(time))] : [];
    }));
  for await (const keys of target.scan((cursor) => ["SCAN", cursor, "COUNT", SCAN_COUNT])) {
    await unshift(
      keys,
      await target.run(keys.map((key) => ["PEXPIRETIME", key])),
      (key, time) => ["PEXPIREAT", key, time],
    );
  }
  if (!hasFieldTtls) return;
  for await (
    const keys of target.scan((cursor) => ["SCAN", cursor, "COUNT", SCAN_COUNT, "TYPE", "hash"])
  ) {
    for (const key of keys) {
      for await (
        const fields of target.scan((
          cursor,
        ) => ["HSCAN", key, cursor, "COUNT", SCAN_COUNT, "NOVALUES"])
      ) {
        const [times] = await target.run([[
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
