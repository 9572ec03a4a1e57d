// Writes a command's entry in the reply of COMMAND DOCS.
import type { ReplyWriter } from "../../protocol/reply_writer.ts";
import { type CommandArgument, parseSyntax } from "../command_syntax.ts";
import { type Command, listedSubcommands } from "../define_command.ts";
import { writeStatuses } from "./command_info.ts";
import { writeValue } from "../context/reply_value.ts";

export function writeDocs(reply: ReplyWriter, command: Command): void {
  const { summary, since, group, complexity, deprecated, syntax } = command.definition;
  const subcommands = listedSubcommands(command);
  writeValue(reply, {
    summary,
    since,
    group,
    complexity,
    doc_flags: deprecated && (() => writeStatuses(reply, ["deprecated"])),
    deprecated_since: deprecated?.[0],
    replaced_by: deprecated?.[1],
    arguments: syntax && (() => writeArguments(reply, parseSyntax(syntax))),
    subcommands: subcommands.length === 0 ? undefined : () => writeSubcommands(reply, subcommands),
  });
}

function writeSubcommands(reply: ReplyWriter, commands: readonly Command[]): void {
  reply.map(commands.length);
  for (const command of commands) {
    reply.bulkText(command.name);
    writeDocs(reply, command);
  }
}

function writeArguments(reply: ReplyWriter, all: readonly CommandArgument[]): void {
  reply.array(all.length);
  for (const argument of all) {
    const { name, type, keySpec, token, since, deprecatedSince, arguments: parts } = argument;
    const flags = [
      ...argument.isOptional ? ["optional"] : [],
      ...argument.isMultiple ? ["multiple"] : [],
      ...argument.isTokenRepeated ? ["multiple_token"] : [],
    ];
    writeValue(reply, {
      name,
      type,
      display_text: parts === undefined ? name : undefined,
      key_spec_index: keySpec,
      token,
      since,
      deprecated_since: deprecatedSince,
      flags: flags.length === 0 ? undefined : () => writeStatuses(reply, flags),
      arguments: parts && (() => writeArguments(reply, parts)),
    });
  }
}
