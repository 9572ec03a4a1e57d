// An engine in this thread that has memory for search indexes, with a shorthand for commands.
import { plain, type PlainReply } from "../clients/reply_parser.ts";
import { EngineClient } from "./engine_client.ts";
import { EnginePath } from "./engine_path.ts";

export class SearchEngine {
  readonly path: EnginePath;
  readonly client: EngineClient;

  constructor(...flags: string[]) {
    this.path = new EnginePath(null, flags, { hasIndexMemory: true });
    this.client = this.connect();
  }

  connect(): EngineClient {
    return new EngineClient(this.path.engine);
  }

  /** Runs a command. Blanks separate its words, except between backticks. */
  async run(line: string, client = this.client): Promise<PlainReply> {
    return plain(await client.command(...wordsOf(line)));
  }

  /** Runs the command for each number from 0 on, and throws if one fails. */
  async repeat(count: number, lineOf: (i: number) => string): Promise<void> {
    const commands = Array.from({ length: count }, (_, i) => wordsOf(lineOf(i)));
    const replies = (await this.client.pipeline(commands)).map(plain);
    const error = replies.find((reply) => typeof reply === "string" && reply.startsWith("-"));
    if (error !== undefined) throw new Error(String(error));
  }
}

/** The words in UTF-8, with one character for each byte. */
function wordsOf(line: string): string[] {
  const bytes = /^[\0-\x7f]*$/.test(line)
    ? line
    : String.fromCharCode(...new TextEncoder().encode(line));
  return [...bytes.matchAll(/`([^`]*)`|[^ ]+/g)].map(([word, quoted]) => quoted ?? word);
}
