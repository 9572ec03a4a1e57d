// The console's `help`, which is answered in the page from COMMAND DOCS, as redis-cli's is.

const USAGE = `Type a command, such as SET greeting "hello world" EX 60, or STATS.

help COMMAND
  Shows a command's syntax, as in: help set
help @GROUP
  Lists the commands of a group, as in: help @string

Tab completes a command or an option. ↑ and ↓ recall earlier commands.
Quoting works as in redis-cli. Each line of a paste is one command.
The prompt shows the user and the database.
Disconnect ends a blocking command or a subscription.`;
const NO_REFERENCE =
  "The command reference is not loaded. It needs the permission for COMMAND DOCS.";

/** Returns `{text}` or `{error}` for the arguments after `help`. */
export function helpReply(catalog, args) {
  const groups = catalog.groups();
  const groupsText = `Groups: ${groups.map((group) => `@${group}`).join(" ")}`;
  if (args.length === 0) {
    return { text: `${USAGE}\n\n${groups.length === 0 ? NO_REFERENCE : groupsText}` };
  }
  if (groups.length === 0) return { error: NO_REFERENCE };
  const topic = args.join(" ").toLowerCase();
  const isGroup = topic.startsWith("@");
  const names = isGroup
    ? catalog.commandsOf(topic.slice(1))
    : [topic, ...catalog.subcommandsOf(topic)];
  const entries = names.map((name) => catalog.help(name)).filter((help) => help !== null);
  if (entries.length > 0) {
    return { text: entries.map(({ syntax, summary }) => `${syntax}\n  ${summary}`).join("\n\n") };
  }
  return { error: `There is no ${isGroup ? "group" : "command"} '${topic}'. ${groupsText}` };
}
