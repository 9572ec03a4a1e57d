// Runs a command of the tables' manager on its own worker.
import { JsonWriter, RESULT_FRAME } from "../../protocol/json_writer.ts";
import { ReplyBuffer } from "../../protocol/reply_buffer.ts";
import { inProcessChunks } from "../chunk_pool.ts";
import type { Command } from "../command_runner.ts";
import { takeJsonText } from "../http/json/json_body.ts";
import { InternalClient } from "../loader_client.ts";
import type { TableHost } from "./table_host.ts";

/** Each call has a client of its own, so calls may overlap. `database` is its number as clients see it. */
export async function askInternally(
  { engine, fail }: Pick<TableHost, "engine" | "fail">,
  database: number,
  command: Command,
): Promise<{ readonly result: unknown } | { readonly error: string }> {
  const client = new InternalClient(engine, fail);
  const writer = new JsonWriter(new ReplyBuffer(inProcessChunks));
  writer.begin(RESULT_FRAME);
  client.session.select(database);
  await client.run([command], writer);
  return JSON.parse(takeJsonText(writer));
}
