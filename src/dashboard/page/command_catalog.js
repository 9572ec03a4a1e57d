// What the console knows about commands: completions and syntax from COMMAND DOCS, and flags from
// COMMAND.

/**
 * Commands without the `readonly` flag that change neither data nor the server. A container command
 * stands for all its subcommands.
 */
const HARMLESS = new Set(
  `ping echo select auth hello reset quit multi exec discard watch unwatch info time stats lastsave
  role readonly readwrite asking monitor command pubsub subscribe unsubscribe psubscribe punsubscribe
  ssubscribe sunsubscribe expiry|forecast memory|doctor memory|stats memory|malloc-stats
  script|exists script|show function|list function|stats function|dump client|id client|getname
  client|info client|list client|trackinginfo client|getredir config|get slowlog|get slowlog|len
  latency|doctor latency|graph latency|histogram latency|history latency|latest acl|cat acl|dryrun
  acl|getuser acl|list acl|users acl|whoami module|list cluster|countkeysinslot
  cluster|getkeysinslot cluster|groups cluster|info cluster|keyslot cluster|links cluster|myid
  cluster|myshardid cluster|nodes cluster|replicas cluster|shards cluster|slots
  cluster|slotstates`.split(/\s+/),
);

export class CommandCatalog {
  #docs;
  #readOnly = new Set();
  /** Whether each command has subcommands, by its full name. */
  #isContainer = new Map();

  /**
   * Takes the replies of COMMAND DOCS and COMMAND. Either may be empty if the user may not run it.
   */
  constructor(docs = {}, infos = []) {
    this.#docs = new Map(Object.entries(docs));
    for (const info of infos.flatMap((each) => [each, ...each[9]])) {
      const [name, , flags] = info;
      if (flags.includes("readonly")) this.#readOnly.add(name);
      this.#isContainer.set(name, info[9].length > 0);
    }
  }

  /** Whether the reply of COMMAND is known. */
  get hasFlags() {
    return this.#isContainer.size > 0;
  }

  /** Returns the command or subcommand that the words name, if the server lacks it, or null. */
  unknownName(words) {
    const hasSubcommand = this.#isContainer.get(words[0].toLowerCase()) === true;
    const names = words.slice(0, hasSubcommand ? 2 : 1);
    return this.#isContainer.has(names.join("|").toLowerCase()) ? null : names.join(" ");
  }

  /** Whether the command changes neither data nor the server. False for unknown commands. */
  isReadOnly(args) {
    const [name, subcommand] = args.slice(0, 2).map((arg) => String(arg).toLowerCase());
    return [name, `${name}|${subcommand}`].some((each) =>
      this.#readOnly.has(each) || HARMLESS.has(each)
    );
  }

  /** Returns `{syntax, summary}` for the command that the line starts with, or null. */
  help(line) {
    const found = this.#find(line.trim().split(/\s+/));
    if (found === null) return null;
    const { name, doc } = found;
    const rest = doc.subcommands && !doc.arguments ? ["subcommand"] : doc.arguments?.map(syntaxOf);
    const syntax = [name.replace("|", " ").toUpperCase(), ...rest ?? []].join(" ");
    return { syntax, summary: doc.summary ?? "" };
  }

  /** Returns the names of the command groups. */
  groups() {
    return [...new Set([...this.#docs.values()].map(({ group }) => group))].sort();
  }

  /** Returns the names of a group's commands. */
  commandsOf(group) {
    return [...this.#docs].filter(([, doc]) => doc.group === group).map(([name]) => name).sort();
  }

  /** Returns the full names of a command's subcommands, such as `config get`. */
  subcommandsOf(line) {
    const names = Object.keys(this.#find(line.split(" "))?.doc.subcommands ?? {});
    return names.map((name) => name.replace("|", " ")).sort();
  }

  /**
   * Returns `{word, summary}` for each command, subcommand or option that completes the line's last
   * word.
   */
  completions(line) {
    const topic = /^\s*help\s+(.*)$/is.exec(line)?.[1];
    if (topic?.startsWith("@")) {
      const words = this.groups().map((group) => `@${group}`);
      return words.filter((word) => word.startsWith(topic)).map((word) => ({ word, summary: "" }));
    }
    return this.#commandCompletions(topic ?? line);
  }

  #commandCompletions(line) {
    const words = line.trimStart().split(/\s+/), start = words.pop().toUpperCase();
    const doc = this.#find(words)?.doc;
    let candidates = [];
    if (words.length === 0) candidates = start === "" ? [] : [...this.#docs];
    else if (words.length === 1 && doc?.subcommands) {
      candidates = Object.entries(doc.subcommands).map(([name, it]) => [name.split("|")[1], it]);
    } else if (doc !== undefined && start !== "") {
      const { name } = this.#find(words), given = words.length - name.split("|").length;
      // Leading arguments such as the key are not options.
      const leading = (doc.arguments ?? []).findIndex((it) => tokensOf(it).length > 0 || it.flags);
      if (leading >= 0 && given >= leading) {
        candidates = [...new Set(doc.arguments.flatMap(tokensOf))].map((token) => [token, {}]);
      }
    }
    return candidates.map(([name, { summary = "" }]) => ({ word: name.toUpperCase(), summary }))
      .filter(({ word }) => word.startsWith(start))
      .sort((a, b) => a.word < b.word ? -1 : 1);
  }

  #find([first = "", second = ""]) {
    const name = first.toLowerCase(), doc = this.#docs.get(name);
    if (doc === undefined) return null;
    const full = `${name}|${second.toLowerCase()}`, subcommand = doc.subcommands?.[full];
    return subcommand === undefined ? { name, doc } : { name: full, doc: subcommand };
  }
}

function tokensOf({ token, arguments: parts = [] }) {
  return [...token ? [token] : [], ...parts.flatMap(tokensOf)];
}

/** Formats an argument's syntax in the notation of Redis's manual. */
function syntaxOf({ name, type, display_text, token, flags = [], arguments: parts = [] }) {
  const isOptional = flags.includes("optional");
  let body = type === "pure-token" ? "" : display_text ?? name;
  if (type === "block") body = parts.map(syntaxOf).join(" ");
  if (type === "oneof") {
    body = parts.map(syntaxOf).join(" | ");
    if (!isOptional || token !== undefined) body = `<${body}>`;
  }
  const once = [token, body].filter(Boolean).join(" ");
  const repeated = flags.includes("multiple_token") ? once : body || once;
  const text = flags.includes("multiple") ? `${once} [${repeated} ...]` : once;
  return isOptional ? `[${text}]` : text;
}
