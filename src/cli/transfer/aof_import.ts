// Replays Redis's append-only files on an empty standalone server.
import { counted } from "../../config/counted.ts";
import { endpointOf } from "../client/client_options.ts";
import { ErrorReply, type RawReply } from "../client/connection.ts";
import type { ToolOutput } from "../tool_failure.ts";
import { AofCommands, EXPIRY_SHIFT_MS } from "./aof_commands.ts";
import { DIALECT_NOTE } from "./import_source.ts";
import { UNREADABLE_MODULE_DATA } from "./import_target.ts";
import type { Words } from "./log_reader.ts";
import { ProgressLine } from "./progress_line.ts";
import { Replayer } from "./replayer.ts";
import { watchServers } from "./server_checks.ts";
import { SkippedKeys } from "./skipped_keys.ts";
import type { TransferOptions } from "./transfer_options.ts";

/** Replays the files of the source `name`, after checking them. Throws if anything is left out. */
export async function importAof(
  name: string,
  paths: readonly string[],
  options: TransferOptions,
  output: ToolOutput,
): Promise<void> {
  const { match, db, skip = [] } = options, endpoint = endpointOf(options);
  if (match !== undefined || db !== undefined || skip.some((part) => part !== "truncated")) {
    throw new Error("append-only files cannot be filtered with --match, --db or --skip");
  }
  const checkTarget = await watchServers([endpoint], true);
  using line = new ProgressLine(output.progress);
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
    line.report(count);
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
  line.clear();
  const total = `${counted(keys, "key")} imported from ${counted(paths.length, "file")}`;
  const lines = [`${name}: ${total} in ${line.seconds.toFixed(2)} s`, ...failed.lines()];
  if (commands.isTruncated) lines.push("  1 skipped: the last write is incomplete");
  if (target.hasIndexes) lines.push(`  ${DIALECT_NOTE}`);
  output.print(`${lines.join("\n")}\n`);
  await checkTarget();
  if (failed.count > 0) throw new Error(`${counted(failed.count, "command")} failed`);
  if (!commands.isTruncated || skip.includes("truncated")) return;
  throw new Error(`${paths.at(-1)} is truncated, as after a crash (see --skip truncated)`);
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
  for await (const keys of target.scan(["SCAN"])) {
    const times = await target.run(keys.map((key) => ["PEXPIRETIME", key]));
    await unshift(keys, times, (key, time) => ["PEXPIREAT", key, time]);
  }
  if (!hasFieldTtls) return;
  for await (const keys of target.scan(["SCAN"], "TYPE", "hash")) {
    for (const key of keys) {
      const expire = (
        field: Uint8Array,
        time: string,
      ): Words => ["HPEXPIREAT", key, time, "FIELDS", "1", field];
      for await (const fields of target.scan(["HSCAN", key], "NOVALUES")) {
        const read = ["HPEXPIRETIME", key, "FIELDS", String(fields.length), ...fields];
        await unshift(fields, (await target.run([read]))[0] as RawReply[], expire);
      }
    }
  }
}
