// The routes of /v1/tables: a table's rows as JSON or Arrow, and the status of tables.
import { parseAccept } from "hono/utils/accept";
import type { z } from "@hono/zod-openapi";
import { ARGUMENTS_MAX } from "../../../limits.ts";
import { BARE_FRAME, RESULT_FRAME } from "../../../protocol/json_writer.ts";
import type { ValueSource } from "../../../protocol/reply_buffer.ts";
import { ErrorValue, SourceValue } from "../../../protocol/value_writer.ts";
import { headerOf } from "../../../runtime/request_parts.ts";
import { TABLE_NAME, TABLE_NAME_RULE } from "../../../table_format/table_keys.ts";
import type { Argument, Command } from "../../command_runner.ts";
import { sizeRefusal } from "../argument_size.ts";
import { sourcePieces } from "../downloads.ts";
import { wordsOf } from "../json/command_body.ts";
import { parseExact } from "../json/exact_json.ts";
import { takeJsonText } from "../json/json_body.ts";
import { jsonResponse, REPLIES_TOO_LARGE } from "../json/json_reply.ts";
import { validatedBody } from "../json/validated_body.ts";
import { pathOf, percentDecode } from "../percent_decoding.ts";
import { commandProblem, problem } from "../problem.ts";
import type { RequestContext } from "../request_context.ts";
import { FRESH } from "../value_response.ts";
import { arrowRowCount } from "./arrow_rows.ts";
import { RowsWriter } from "./rows_writer.ts";
import { ARROW_TYPE, RowsOptions } from "./table_schemas.ts";

const PREFIX = "/v1/tables/";
const ROWS_SUFFIX = "/rows";
const IDS_PER_TURN = 8192;
const NOT_FOUND =
  /^ERR (?:no such table '|the table '[\w.-]+' has no (?:served version|version \d+)$)/;
const DAMAGED =
  /^ERR the (?:table is damaged|table's file |table '[\w.-]+' is incomplete|(?:manifest|schema) of the table ')/;

/** One reply of a list of commands. */
type Outcome = { readonly result: unknown } | { readonly error: string };

/** GET /v1/tables. A table that the user may not read, or that is damaged, has only its error. */
export async function listTables(c: RequestContext): Promise<Response> {
  const list = await resultOf(c, ["TABLE.LIST"]);
  if (list instanceof Response) return list;
  const names = list as string[];
  const outcomes = await outcomesOf(c, names.map((name) => ["TABLE.INFO", name]));
  if (outcomes instanceof Response) return outcomes;
  const tables = outcomes.flatMap((outcome, i) => {
    if ("result" in outcome) return [outcome.result];
    return NOT_FOUND.test(outcome.error) ? [] : [{ name: names[i], ...outcome }];
  });
  return statusResponse(c, { tables });
}

/** GET /v1/tables/{name} */
export async function describeTable(c: RequestContext): Promise<Response> {
  const name = nameOf(c, "");
  if (name instanceof Response) return name;
  const status = await resultOf(c, ["TABLE.INFO", name]);
  return status instanceof Response ? status : statusResponse(c, status);
}

/** POST /v1/tables/{name}/rows */
export async function readRows(c: RequestContext, text: string): Promise<Response> {
  const name = nameOf(c, ROWS_SUFFIX);
  if (name instanceof Response) return name;
  const body = await validatedBody(c, text, RowsOptions, parseExact);
  if (body instanceof Response) return body;
  const isArrow = prefersArrow(headerOf(c.request, "accept") ?? "");
  const command = ["TABLE.GET", name, ...optionsOf(body), isArrow ? "ARROW" : "WITHVERSION", "IDS"];
  const issue = await addIds(c, command, body.ids);
  if (issue !== null) return problem("bad-request", issue);
  const respond = isArrow ? arrowResponse : rowsResponse;
  return sizeRefusal(c, [command]) ??
    c.tools.downloads.budget.admit(c.heldBytes, () => respond(c, command, body.ids.length));
}

function nameOf({ url, pathStart }: RequestContext, suffix: string): string | Response {
  const path = pathOf(url, pathStart);
  const bytes = percentDecode(path.slice(PREFIX.length, path.length - suffix.length));
  const name = bytes === null ? "" : new TextDecoder("utf-8", { ignoreBOM: true }).decode(bytes);
  return TABLE_NAME.test(name) ? name : problem("bad-request", TABLE_NAME_RULE);
}

function optionsOf({ version, columns }: z.infer<typeof RowsOptions>): string[] {
  return [
    ...version === undefined ? [] : ["VERSION", String(version)],
    ...columns === undefined ? [] : ["COLUMNS", String(columns.length), ...columns],
  ];
}

/** A client gets Arrow only if it names that type, and does not rank JSON higher. */
function prefersArrow(accept: string): boolean {
  const ranges = parseAccept(accept);
  const qualityOf = (wanted: string): number =>
    ranges.find(({ type }) => type.toLowerCase() === wanted)?.q ?? 0;
  return qualityOf(ARROW_TYPE) > 0 && qualityOf(ARROW_TYPE) >= qualityOf("application/json");
}

/** Appends a word for each part of each ID. Returns the first error, or null. */
async function addIds(
  c: RequestContext,
  command: Argument[],
  ids: readonly unknown[],
): Promise<string | null> {
  const partsOf = (id: unknown): unknown[] => Array.isArray(id) ? id : [id];
  const partCount = partsOf(ids[0]).length;
  if (partCount === 0) return "ids.0: the list is empty";
  if (command.length + ids.length * partCount > ARGUMENTS_MAX) {
    return `the IDs' parts and the columns exceed the ${ARGUMENTS_MAX} arguments of a command`;
  }
  for (const [i, id] of ids.entries()) {
    if (i > 0 && i % IDS_PER_TURN === 0) await c.tools.services.yieldToClients();
    const parts = partsOf(id);
    if (parts.length !== partCount) return `ids.${i}: must have as many parts as the first ID`;
    const words = wordsOf(parts);
    if (typeof words === "string") return `ids.${i}.${words}`;
    for (const word of words) command.push(word);
  }
  return null;
}

/** TABLE.GET groups its words by the key's columns, so IDs of another width give other rows. */
function widthProblem(): Response {
  return problem("bad-request", "each ID needs one part for each column of the table's key");
}

async function rowsResponse(c: RequestContext, command: Command, count: number): Promise<Response> {
  const { runner, writers } = c.tools;
  const pooled = writers.takeJson(BARE_FRAME);
  const writer = new RowsWriter(pooled.out);
  try {
    await runner.run(c.session, [command], writer);
    if (writer.errorText !== null) return tableProblem(writer.errorText);
    const isRead = writer.count > 0 && writer.isComplete && !c.session.isKilled;
    if (isRead && writer.statuses.length !== count) return widthProblem();
    return jsonResponse(c, writer, false);
  } finally {
    writers.releaseJson(pooled);
  }
}

async function arrowResponse(
  c: RequestContext,
  command: Command,
  count: number,
): Promise<Response> {
  const [value] = await c.run([command]);
  if (value instanceof ErrorValue) return tableProblem(value.text);
  if (value === undefined) return problem("reply-too-large", REPLIES_TOO_LARGE);
  const source = value instanceof SourceValue ? value.source : sourceOf(value as Uint8Array);
  if (arrowRowCount(source) !== count) {
    source.release();
    return widthProblem();
  }
  const headers = { "content-type": ARROW_TYPE, "content-length": String(source.lengthBytes) };
  if (value instanceof Uint8Array) {
    c.countSent(value.length);
    return new Response(value, { headers });
  }
  const body = c.tools.downloads.stream(sourcePieces(source), () => source.release());
  return new Response(body, { headers });
}

function sourceOf(bytes: Uint8Array): ValueSource {
  return {
    lengthBytes: bytes.length,
    piece: (offset, bytesMax) => bytes.subarray(offset, offset + bytesMax),
    release: () => {},
  };
}

/** Returns a command's reply as parsed JSON, or its failure. */
async function resultOf(c: RequestContext, command: Command): Promise<unknown> {
  const outcomes = await outcomesOf(c, [command]);
  if (outcomes instanceof Response) return outcomes;
  const [outcome] = outcomes;
  return "result" in outcome ? outcome.result : tableProblem(outcome.error);
}

async function outcomesOf(c: RequestContext, commands: Command[]): Promise<Outcome[] | Response> {
  if (commands.length === 0) return [];
  const { runner, writers } = c.tools;
  const writer = writers.takeJson(RESULT_FRAME);
  try {
    await runner.run(c.session, commands, writer);
    if (c.session.isKilled) return problem("reply-too-large", REPLIES_TOO_LARGE);
    return JSON.parse(`[${takeJsonText(writer)}]`);
  } finally {
    writers.releaseJson(writer);
  }
}

function statusResponse(c: RequestContext, status: unknown): Response {
  const text = JSON.stringify(status);
  c.countSent(text.length);
  return new Response(text, { headers: [["content-type", "application/json"], FRESH] });
}

function tableProblem(text: string): Response {
  if (NOT_FOUND.test(text)) return problem("table-not-found", text);
  return DAMAGED.test(text) ? problem("table-damaged", text) : commandProblem(text);
}
