// FT.TAGVALS: the tags that the hashes of an index have.
import { fieldCalled, type TagField } from "../../search/definition.ts";
import { tagsOf } from "../../search/filter.ts";
import { SearchRun } from "../../search/search_run.ts";
import { type Command, defineCommand } from "../define_command.ts";
import type { CommandContext } from "../context/context.ts";
import { openIndex, searchInTurns } from "./index_search.ts";

class TagWalk {
  readonly tags = new Set<string>();

  constructor(readonly run: SearchRun<readonly string[]>) {}

  step(): boolean {
    const isDone = this.run.step();
    for (const { content } of this.run.hits.splice(0)) {
      for (const tag of content) this.tags.add(tag);
    }
    return isDone;
  }
}

/** FT.TAGVALS index field */
function tagValues(c: CommandContext): void {
  const opened = openIndex(c);
  if (opened === null) return;
  const { index, scan } = opened, { store, services: { searches } } = c, name = c.argText(2);
  const field = fieldCalled(index.definition, name);
  if (field === undefined) return c.reply.error(`ERR No such field: ${name}`);
  if (field.type !== "TAG") return c.reply.error(`ERR Not a tag field: ${name}`);
  const begin = () =>
    new TagWalk(
      new SearchRun({
        store,
        fields: searches.fields,
        index,
        scan,
        query: { filter: { kind: "all" }, vector: null, others: [] },
        sortField: null,
        isDescending: false,
        offset: 0,
        count: Infinity,
        hasScores: false,
        nowMs: searches.nowMs,
        read: (fields) => tagsOf(fields.text(field), field as TagField),
      }),
    );
  searchInTurns(c, index, begin, (reply, { tags }) => {
    reply.set(tags.size);
    for (const tag of [...tags].sort()) reply.bulkText(tag);
  });
}

export const TAG_VALUE_COMMANDS: readonly Command[] = [
  defineCommand({
    name: "ft.tagvals",
    syntax: "index field",
    arity: 3,
    flags: ["readonly", "noscript", "slow", "single_group"],
    group: "search",
    since: "1.0.0",
    complexity: "O(N) where N is the number of hashes that the index has.",
    summary: "List the tags that hashes of a search index have in a field",
    run: tagValues,
  }),
];
