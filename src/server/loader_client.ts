// Runs the server's own commands, such as those of an import, on this worker's engine. They are not
// subject to ACL rules or LOADING.
import type { Engine } from "../engine/engine.ts";
import { ReplyBuffer } from "../protocol/reply_buffer.ts";
import type { ReplyWriter } from "../protocol/reply_writer.ts";
import { RespWriter } from "../protocol/resp_writer.ts";
import { READ_PLAIN } from "../session.ts";
import { inProcessChunks } from "./chunk_pool.ts";
import { type Command, CommandRunner } from "./command_runner.ts";
import { HttpSession } from "./http/http_session.ts";

class LoaderSession extends HttpSession {
  readonly isLoader = true;
  override readonly speaksJson = false;
  override permissionsVersion = Infinity;
}

export class InternalClient {
  readonly session: HttpSession;
  readonly #runner: CommandRunner;

  constructor(engine: Engine, fail: (error: unknown) => void) {
    this.session = new LoaderSession(engine.services.settings, READ_PLAIN, true, "", "", 0);
    this.#runner = new CommandRunner({ engine, replyBytesMax: () => Infinity, gate: null, fail });
  }

  async run(commands: readonly Command[], writer: ReplyWriter): Promise<void> {
    await this.#runner.start(this.session, commands, writer);
  }
}

/** Returns a function that runs commands and resolves to their replies in RESP2. */
export function createLoaderClient(
  engine: Engine,
  fail: (error: unknown) => void,
): (commands: readonly Command[]) => Promise<Uint8Array> {
  const client = new InternalClient(engine, fail);
  const writer = new RespWriter(new ReplyBuffer(inProcessChunks));
  return async (commands) => {
    await client.run(commands, writer);
    return writer.out.takeBytes();
  };
}
