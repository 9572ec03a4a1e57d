// FT.AGGREGATE: hashes that a search finds are grouped, sorted and computed with, and the rows are the reply.
import { formatGeneral } from "../../bytes/general_format.ts";
import { AggregateRun } from "../../search/aggregate/aggregate_run.ts";
import { bytesOf } from "../../search/aggregate/columns.ts";
import type { Row, Value } from "../../search/aggregate/value.ts";
import type { ReplyWriter } from "../../protocol/reply_writer.ts";
import { type Command, defineCommand } from "../define_command.ts";
import type { CommandContext } from "../context/context.ts";
import { readAggregation } from "./aggregate_arguments.ts";
import { openIndex, replyResults, searchInTurns } from "./index_search.ts";

/** FT.AGGREGATE index query [LOAD ...] [GROUPBY ... REDUCE ...] [SORTBY ...] [APPLY ... AS name] [LIMIT ...] [FILTER ...] */
function aggregate(c: CommandContext): void {
  const opened = openIndex(c);
  if (opened === null) return;
  const { index, scan } = opened, { store, services: { searches } } = c;
  const found = readAggregation(c, index);
  if (typeof found === "string") return c.reply.error(found);
  const { query, plan } = found, { names } = plan.columns, { allColumn } = plan;
  const begin = () =>
    new AggregateRun({
      store,
      fields: searches.fields,
      index,
      scan,
      query,
      sortField: null,
      isDescending: false,
      nowMs: searches.nowMs,
    }, plan);
  searchInTurns(c, index, begin, (reply, { rows, problem }, isMap) => {
    if (problem !== null) return reply.error(problem);
    const write = (row: Row) => {
      const pairs = pairsOf(row, names, allColumn);
      if (isMap) reply.map(pairs.length);
      else reply.array(pairs.length * 2);
      for (const [name, value] of pairs) {
        writeValue(reply, name);
        writeValue(reply, value);
      }
    };
    if (isMap) {
      return replyResults(reply, rows, rows.length, (row) => {
        reply.map(2);
        reply.bulkText("extra_attributes");
        write(row);
        reply.bulkText("values");
        reply.array(0);
      });
    }
    reply.array(1 + rows.length);
    reply.integer(rows.length);
    rows.forEach(write);
  });
}

/** What a row has, by name; fields of the hash that have no column of their own come last. */
function pairsOf(row: Row, names: readonly string[], allColumn: number): [string, Value][] {
  const pairs: [string, Value][] = [];
  names.forEach((name, column) => {
    const value = row[column];
    if (value !== undefined && name !== "") pairs.push([name, value]);
  });
  // After GROUPBY there is no such column any more.
  if (names[allColumn] !== "") return pairs;
  const all = row[allColumn] as readonly string[];
  for (let i = 0; i < all.length; i += 2) {
    if (!names.includes(all[i])) pairs.push([all[i], all[i + 1]]);
  }
  return pairs;
}

function writeValue(reply: ReplyWriter, value: Value): void {
  if (value === null) reply.nil();
  else if (typeof value === "number") reply.bulkText(formatGeneral(value, 12));
  else if (typeof value === "string") {
    const bytes = bytesOf(value);
    reply.bulk(bytes, 0, bytes.length);
  } else {
    reply.array(value.length);
    for (const each of value) writeValue(reply, each);
  }
}

export const AGGREGATE_COMMANDS: readonly Command[] = [
  defineCommand({
    name: "ft.aggregate",
    syntax: "index query [steps...]",
    arity: -3,
    flags: ["readonly", "noscript", "slow", "single_group"],
    group: "search",
    since: "1.1.0",
    complexity: "O(N) where N is the number of hashes that the index has.",
    summary: "Group, sort and compute with the hashes that a search finds",
    run: aggregate,
  }),
];
