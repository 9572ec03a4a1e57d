// Runs one of the server's own commands on this worker, and parses its reply.
import type { Engine } from "../engine/engine.ts";
import { JsonWriter, RESULT_FRAME } from "../protocol/json_writer.ts";
import { ReplyBuffer } from "../protocol/reply_buffer.ts";
import { inProcessChunks } from "./chunk_pool.ts";
import type { Command } from "./command_runner.ts";
import { takeJsonText } from "./http/json/json_body.ts";
import { InternalClient } from "./loader_client.ts";

/** Each call has a client of its own, so calls may overlap. `database` is its number as clients see it. */
export async function askInternally(
  { engine, fail }: { readonly engine: Engine; fail(error: unknown): void },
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
