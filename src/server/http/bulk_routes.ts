// Many keys at once, any command, and the walk over the keys: the JSON routes of /v1.
import type { z } from "@hono/zod-openapi";
import { HTTP_JSON_PIECE_ENTRIES } from "../../limits.ts";
import { BARE_FRAME, type JsonFrame, RESULT_FRAME } from "../../protocol/json_writer.ts";
import { ErrorValue } from "../../protocol/value_writer.ts";
import type { Command } from "../command_runner.ts";
import { WRONG_DATABASE } from "./key_routes.ts";
import type { HttpTools } from "./http_tools.ts";
import { takeJsonText } from "./json/json_body.ts";
import { JSON_INIT, jsonReply, REPLIES_TOO_LARGE, VALUES_FRAME } from "./json/json_reply.ts";
import { jsonText } from "./json/json_request.ts";
import { commandsOf } from "./json/command_body.ts";
import { argumentOf, EntriesBody, type Entry, issueText, KeysBody } from "./json/json_schemas.ts";
import { databaseParameter, queryDecode, queryParameter } from "./percent_decoding.ts";
import { commandProblem, problem } from "./problem.ts";
import type { Header } from "../../runtime/response_parts.ts";
import { FRESH } from "./caching.ts";

const DELETED_FRAME: JsonFrame = { result: '{"deleted":', error: "", end: "}" };
const COUNT_DEFAULT = "100";
type Turn = () => Promise<void>;

export class BulkRoutes {
  readonly #tools: HttpTools;
  readonly #turn: Turn;

  constructor(tools: HttpTools) {
    this.#tools = tools;
    this.#turn = () => tools.services.othersTurn();
  }

  /** POST /v1/mget, with this body. */
  async values(request: Request, text: string): Promise<Response> {
    const body = await parsed(text, KeysBody, this.#turn);
    if (body instanceof Response) return body;
    return this.#reply(request, [["MGET", ...body.keys.map(argumentOf)]], VALUES_FRAME);
  }

  /** POST /v1/delete */
  async delete(request: Request): Promise<Response> {
    const body = await this.#read(request, KeysBody);
    if (body instanceof Response) return body;
    return this.#reply(request, [["DEL", ...body.keys.map(argumentOf)]], DELETED_FRAME);
  }

  /** POST /v1/mset: all at one moment, and kept together; those with an end of life as a transaction. */
  async mset(request: Request): Promise<Response> {
    const body = await this.#read(request, EntriesBody);
    if (body instanceof Response) return body;
    const { entries } = body;
    const hasEnd = entries.some(({ ttl, pttl }) => ttl !== undefined || pttl !== undefined);
    const { cluster, config } = this.#tools.services;
    // Among groups nothing is one transaction: each entry goes to the group that has its key.
    const isSplit = config.clusterForward && cluster?.slots.isShared === true;
    const commands: Command[] = hasEnd
      ? isSplit ? entries.map(setCommand) : transaction(entries.map(setCommand))
      : [["MSET", ...entries.flatMap(({ key, value }) => [argumentOf(key), argumentOf(value)])]];
    const failed = await this.#firstError(request, commands);
    if (failed !== null) return commandProblem(failed);
    return new Response(JSON.stringify({ stored: entries.length }), JSON_INIT);
  }

  /** GET /v1/keys?match=&cursor=&count=&type=&db= */
  async keys(request: Request): Promise<Response> {
    const command: (string | Uint8Array)[] = ["SCAN"];
    const given = (name: string) => queryParameter(request.url, name);
    const cursor = given("cursor") ?? "0", count = given("count") ?? COUNT_DEFAULT;
    if (!/^\d{1,16}$/.test(cursor)) return problem("bad-request", "cursor must be an integer");
    if (!/^[1-9]\d{0,6}$/.test(count)) {
      return problem("bad-request", "count must be an integer from 1 to 9999999");
    }
    command.push(cursor, "COUNT", count);
    for (const name of ["match", "type"]) {
      const text = given(name);
      if (text === null || text === "") continue;
      const bytes = queryDecode(text);
      if (bytes === null) {
        return problem("bad-request", `${name}: invalid percent-encoding`);
      }
      command.push(name.toUpperCase(), bytes);
    }
    const database = databaseParameter(request.url);
    if (database === null) return problem("bad-request", WRONG_DATABASE);
    const { runner, writers } = this.#tools, writer = writers.takeJson(BARE_FRAME);
    const session = this.#tools.createSession(request).select(database);
    const waiting = runner.run(session, [command], writer);
    if (waiting !== null) await waiting;
    const failed = writer.errorText;
    const page = failed === null && !session.isKilled ? takeJsonText(writer) : "";
    writers.giveJson(writer);
    if (session.isKilled) return problem("reply-too-large", REPLIES_TOO_LARGE);
    if (failed !== null) return commandProblem(failed);
    const [next, keys] = JSON.parse(page);
    const headers = [["content-type", "application/json"], FRESH] as Header[];
    return new Response(JSON.stringify({ cursor: next, keys }), { headers });
  }

  /** POST /v1/command: one command, or a list of commands that share a session. */
  async command(request: Request): Promise<Response> {
    const text = await jsonText(request, this.#tools.uploads);
    if (text instanceof Response) return text;
    const body = await commandsOf(text, this.#turn);
    if (typeof body === "string") return problem("bad-request", body);
    return this.#reply(request, body.commands, RESULT_FRAME, body.isList);
  }

  async #reply(
    request: Request,
    commands: readonly Command[],
    frame: JsonFrame,
    isList = false,
  ): Promise<Response> {
    const { runner, writers } = this.#tools, writer = writers.takeJson(frame);
    const session = this.#tools.createSession(request);
    if (isList) writer.raw("[");
    const waiting = runner.run(session, commands, writer);
    if (waiting !== null) await waiting;
    return jsonReply(this.#tools, session, writer, isList);
  }

  /** Runs commands whose replies say nothing but whether they failed; all run, and the first error is given. */
  async #firstError(request: Request, commands: readonly Command[]): Promise<string | null> {
    const { runner, writers } = this.#tools, writer = writers.takeValues();
    const session = this.#tools.createSession(request),
      waiting = runner.run(session, commands, writer);
    if (waiting !== null) await waiting;
    runner.forget(session);
    const failed = writer.take().find((value) => value instanceof ErrorValue);
    writers.giveValues(writer);
    return failed?.text ?? null;
  }

  /** The body, if it is JSON of that shape; else the answer that says why not. */
  async #read<Schema extends z.ZodType>(
    request: Request,
    schema: Schema,
  ): Promise<z.infer<Schema> | Response> {
    const text = await jsonText(request, this.#tools.uploads);
    return typeof text === "string" ? parsed(text, schema, this.#turn) : text;
  }
}

/** JSON of that shape, or the answer that says why it is none; others have their turn while it is long. */
async function parsed<Schema extends z.ZodType>(
  text: string,
  schema: Schema,
  turn: Turn,
): Promise<z.infer<Schema> | Response> {
  let value: unknown;
  try {
    value = JSON.parse(text);
  } catch (error) {
    return problem("bad-request", `the body is not valid JSON: ${(error as Error).message}`);
  }
  const long = longListOf(value), checked: unknown[] = [];
  if (long === null) {
    const { data, error } = schema.safeParse(value);
    return error === undefined ? data : problem("bad-request", issueText(error));
  }
  const [name, list] = long;
  for (let from = 0; from < list.length; from += HTTP_JSON_PIECE_ENTRIES) {
    const some = list.slice(from, from + HTTP_JSON_PIECE_ENTRIES);
    const { data, error } = schema.safeParse({ ...value as object, [name]: some });
    if (error !== undefined) return problem("bad-request", issueText(error, from));
    for (const each of (data as Record<string, unknown[]>)[name]) checked.push(each);
    await turn();
  }
  return { [name]: checked } as z.infer<Schema>;
}

/** The one list of a body, with its name, if it is too long to be looked at in one go. */
function longListOf(value: unknown): [name: string, list: unknown[]] | null {
  if (typeof value !== "object" || value === null || Array.isArray(value)) return null;
  for (const [name, list] of Object.entries(value)) {
    if (Array.isArray(list) && list.length > HTTP_JSON_PIECE_ENTRIES) return [name, list];
  }
  return null;
}

function setCommand({ key, value, ttl, pttl }: z.infer<typeof Entry>): Command {
  return [
    "SET",
    argumentOf(key),
    argumentOf(value),
    ...ttl === undefined ? [] : ["EX", String(ttl)],
    ...pttl === undefined ? [] : ["PX", String(pttl)],
  ];
}

function transaction(commands: readonly Command[]): Command[] {
  return [["MULTI"], ...commands, ["EXEC"]];
}
