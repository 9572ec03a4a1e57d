// The JSON routes of /v1: many keys at once, any command, and scanning. Loaded on first use, with
// the schemas.
import type { z } from "@hono/zod-openapi";
import { BARE_FRAME, type JsonFrame, RESULT_FRAME } from "../../protocol/json_writer.ts";
import { ErrorValue } from "../../protocol/value_writer.ts";
import type { Header } from "../../runtime/response_parts.ts";
import type { Command } from "../command_runner.ts";
import { sizeRefusal } from "./argument_size.ts";
import { commandsOf } from "./json/command_body.ts";
import { takeJsonText } from "./json/json_body.ts";
import { JSON_INIT, jsonReply, REPLIES_TOO_LARGE, VALUES_FRAME } from "./json/json_reply.ts";
import { reserveParsing } from "./json/json_request.ts";
import { argumentOf, EntriesBody, type Entry, KeysBody } from "./json/json_schemas.ts";
import { validatedBody } from "./json/validated_body.ts";
import { queryDecode, queryParameter } from "./percent_decoding.ts";
import { commandProblem, problem } from "./problem.ts";
import { andThen, type Answer, type RequestContext } from "./request_context.ts";
import { FRESH } from "./value_response.ts";

const DELETED_FRAME: JsonFrame = { result: '{"deleted":', error: "", end: "}" };
const COUNT_DEFAULT = "100";

/** POST /v1/mget */
export async function mget(c: RequestContext, text: string): Promise<Response> {
  const body = await validatedBody(c, text, KeysBody);
  if (body instanceof Response) return body;
  return reply(c, [["MGET", ...body.keys.map(argumentOf)]], VALUES_FRAME);
}

/** POST /v1/delete */
export async function deleteKeys(c: RequestContext, text: string): Promise<Response> {
  const body = await validatedBody(c, text, KeysBody);
  if (body instanceof Response) return body;
  return reply(c, [["DEL", ...body.keys.map(argumentOf)]], DELETED_FRAME);
}

/** POST /v1/mset. Entries with TTLs need a transaction to be atomic. */
export async function mset(c: RequestContext, text: string): Promise<Response> {
  const body = await validatedBody(c, text, EntriesBody);
  if (body instanceof Response) return body;
  const { entries } = body, { cluster, config } = c.tools.services;
  const hasTtl = entries.some(({ ttl, pttl }) => ttl !== undefined || pttl !== undefined);
  // A transaction cannot span shard groups, so each entry is forwarded to its key's group.
  const isSplit = config.clusterForward === "yes" && cluster?.slots.isShared === true;
  const commands: Command[] = !hasTtl
    ? [["MSET", ...entries.flatMap(({ key, value }) => [argumentOf(key), argumentOf(value)])]]
    : isSplit
    ? entries.map(setCommand)
    : [["MULTI"], ...entries.map(setCommand), ["EXEC"]];
  const tooLong = sizeRefusal(c, commands);
  if (tooLong !== null) return tooLong;
  const failed = (await c.run(commands)).find((value) => value instanceof ErrorValue);
  c.tools.runner.forget(c.session);
  if (failed !== undefined) return commandProblem(failed.text);
  return new Response(JSON.stringify({ stored: entries.length }), JSON_INIT);
}

/** POST /v1/command: one command, or a list of commands that share a session. */
export async function command(c: RequestContext, text: string): Promise<Response> {
  const refusal = reserveParsing(c, text);
  if (refusal !== null) return refusal;
  const body = await commandsOf(text, () => c.tools.services.yieldToClients());
  if (typeof body === "string") return problem("bad-request", body);
  c.session.isBrowsing = c.request.headers.has("mayfly-key-browser");
  return sizeRefusal(c, body.commands) ?? reply(c, body.commands, RESULT_FRAME, body.isList);
}

/** GET /v1/keys?match=&cursor=&count=&type=&db= */
export async function scan({ url, session, tools }: RequestContext): Promise<Response> {
  const cursor = queryParameter(url, "cursor") ?? "0";
  const count = queryParameter(url, "count") ?? COUNT_DEFAULT;
  if (!/^\d{1,16}$/.test(cursor)) return problem("bad-request", "cursor must be an integer");
  if (!/^[1-9]\d{0,6}$/.test(count)) {
    return problem("bad-request", "count must be an integer from 1 to 9999999");
  }
  const command: (string | Uint8Array)[] = ["SCAN", cursor, "COUNT", count];
  for (const name of ["match", "type"]) {
    const text = queryParameter(url, name);
    if (text === null || text === "") continue;
    const bytes = queryDecode(text);
    if (bytes === null) return problem("bad-request", `${name}: invalid percent-encoding`);
    command.push(name.toUpperCase(), bytes);
  }
  const { runner, writers } = tools, writer = writers.takeJson(BARE_FRAME);
  await runner.run(session, [command], writer);
  const failed = writer.errorText;
  const page = failed === null && !session.isKilled ? takeJsonText(writer) : "";
  writers.releaseJson(writer);
  if (session.isKilled) return problem("reply-too-large", REPLIES_TOO_LARGE);
  if (failed !== null) return commandProblem(failed);
  const [next, keys] = JSON.parse(page);
  const headers: Header[] = [["content-type", "application/json"], FRESH];
  return new Response(JSON.stringify({ cursor: next, keys }), { headers });
}

function reply(
  c: RequestContext,
  commands: readonly Command[],
  frame: JsonFrame,
  isList = false,
): Answer {
  const { downloads, writers, runner } = c.tools;
  return downloads.budget.admit(c.heldBytes, () => {
    const writer = writers.takeJson(frame);
    if (isList) writer.raw("[");
    return andThen(runner.run(c.session, commands, writer), () => jsonReply(c, writer, isList));
  });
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
