// The Console page: a command line with completion, syntax help and history.
import { CommandCatalog } from "./command_catalog.js";
import { splitLine } from "./command_line.js";
import { helpReply } from "./console_help.js";
import { ConsoleSession } from "./console_session.js";
import { commandName } from "./console_state.js";
import { element, setText } from "./dom.js";
import { pluralText, wholeText } from "./number_texts.js";
import { replyText, resultText } from "./reply_texts.js";
import { argumentText } from "./value_texts.js";

const OUTPUT_ENTRIES_MAX = 500;
/** Failed commands outlast the other output, as long as they take at most this many entries. */
const FAILED_ENTRIES_MAX = 250;
const WAITING_LINES_SHOWN = 3;
const REPLY_CHARACTERS_MAX = 100_000;
const HISTORY_MAX = 200;
const INPUT_ROWS_MAX = 8;
const HINT = "Type help for the commands. Tab completes, ↑ and ↓ recall earlier commands.";
const READ_ONLY = "This command is not allowed: the server runs with --dashboard-readonly.";
const NO_FLAGS = "Not run: with --dashboard-readonly, the console needs the reply of COMMAND " +
  "to tell reads from writes.";
/** Lines that may contain a password. They are neither echoed in full nor kept in the history. */
const SECRET =
  /^(?:auth|hello(?=.* auth )|acl setuser|migrate(?=.* auth2? )|config set(?=.*(?:pass|auth)))\b/is;

export class ConsolePage {
  #root;
  #input;
  #session;
  #isReadOnly;
  #catalog = new CommandCatalog();
  #loading = null;
  #history = [];
  /** The index of the recalled line, or `history.length` for the new line. */
  #historyIndex = 0;
  #draft = "";
  #completions = [];
  /** The highlighted completion, or -1. */
  #selected = -1;
  /** The entered lines that wait for the running command. */
  #lines = [];
  #isRunning = false;

  constructor(root, { url, credentials, isReadOnly }) {
    this.#root = root;
    this.#isReadOnly = isReadOnly;
    this.#input = this.#part("input");
    this.#session = new ConsoleSession(url, {
      credentials,
      onPush: (message) => this.#print("reply", pushText(message)),
      onClosed: () => this.#onClosed(),
    });
    this.#part("readonly").hidden = !isReadOnly;
    this.#part("form").addEventListener("submit", (event) => {
      event.preventDefault();
      this.#submit();
    });
    this.#input.addEventListener("input", () => this.#suggest());
    this.#input.addEventListener("keydown", (event) => this.#onKey(event));
    this.#part("clear").addEventListener("click", () => {
      this.#part("output").replaceChildren();
      this.#part("output").classList.remove("trimmed");
    });
    this.#part("disconnect").addEventListener("click", () => this.#session.close());
    this.#suggest();
    this.#showPrompt();
  }

  /** Called when the page is opened. */
  activate() {
    this.#input.focus();
    this.#loadCatalog();
  }

  #part(name) {
    return this.#root.querySelector(`#console-${name}`);
  }

  #loadCatalog() {
    return this.#loading ??= (async () => {
      const docs = await this.#session.run(["COMMAND", "DOCS"], false);
      const infos = this.#isReadOnly ? await this.#session.run(["COMMAND"], false) : {};
      this.#catalog = new CommandCatalog(docs.result, infos.result);
      const error = docs.error ?? infos.error;
      if (error !== undefined) this.#print("note", `Cannot load the command reference: ${error}`);
      if (error !== undefined && !error.startsWith("NOPERM")) this.#loading = null;
      this.#suggest();
    })();
  }

  /** Takes each line of the input as a command. */
  #submit() {
    const lines = this.#input.value.split("\n").map((line) => line.trim());
    // The rest of a value that spans lines must not run as commands.
    const unbalanced = lines.findIndex((line) => splitLine(line) === null);
    if (lines.length > 1 && unbalanced >= 0) {
      this.#print("error", `Nothing was run: line ${unbalanced + 1} has unbalanced quotes.`);
      return;
    }
    this.#lines = this.#lines.concat(lines.filter((line) => line !== ""));
    this.#setLine("");
    if (this.#isRunning) this.#showWaiting();
    else this.#runLines();
  }

  /** Runs the waiting lines. If there are several, it ends with the count of those that failed. */
  async #runLines() {
    this.#isRunning = true;
    let count = 0;
    let failedCount = 0;
    let firstFailure = null;
    try {
      while (this.#lines.length > 0) {
        const line = this.#lines.shift();
        this.#showWaiting();
        const error = await this.#runLine(line);
        count++;
        if (error === undefined) continue;
        failedCount++;
        firstFailure ??= `${echoOf(line)}\n(error) ${error}`;
      }
    } finally {
      this.#isRunning = false;
    }
    if (count === 1 || failedCount === 0) return;
    const share = `${wholeText(failedCount)} of ${wholeText(count)}`;
    this.#print("error failures", `${share} commands failed. The first: ${firstFailure}`);
  }

  /** Resolves to the command's error, or to the first one inside its reply, if it has any. */
  async #runLine(line) {
    const text = echoOf(line);
    if (text === line && line !== this.#history.at(-1)) {
      this.#history = [...this.#history, line].slice(-HISTORY_MAX);
    }
    this.#historyIndex = this.#history.length;
    const echo = this.#print("command", text);
    echo.dataset.prompt = this.#session.state.prompt;
    const output = this.#print("reply", "…");
    const reply = await this.#run(splitLine(line));
    const error = reply.error ?? reply.nestedError;
    this.#showPrompt();
    this.#keepScrolled(() => {
      if (reply.error !== undefined) output.className = "error";
      if (error !== undefined) [echo, output].forEach((entry) => entry.classList.add("failed"));
      output.textContent = clipped(reply.text ?? `(error) ${reply.error}`);
    });
    return error;
  }

  #showWaiting() {
    const { length } = this.#lines;
    const shown = this.#lines.slice(-WAITING_LINES_SHOWN).map(echoOf);
    this.#keepScrolled(() => {
      this.#part("waiting").hidden = length === 0;
      setText(
        this.#part("waiting-count"),
        `Waiting for the running command: ${pluralText(length, "line")}. Disconnect cancels all.`,
      );
      setText(
        this.#part("waiting-lines"),
        [...length > shown.length ? ["…"] : [], ...shown].join("\n"),
      );
    });
  }

  /** Resolves to `{text, nestedError}` or `{error}`. */
  async #run(args) {
    if (args === null) return { error: "Unbalanced quotes." };
    const name = commandName(args);
    const { state } = this.#session;
    const { queued } = state;
    // A transaction would queue the catalog's commands.
    if (queued === null) await this.#loadCatalog();
    if (state !== this.#session.state) return { error: "Not run: the session has changed." };
    if (name === "help") return helpReply(this.#catalog, args.slice(1).map(argumentText));
    if (this.#isReadOnly && !this.#catalog.isReadOnly(args)) return { error: this.#refusal(args) };
    const { result, error } = await this.#session.run(args);
    if (error !== undefined) return { error };
    return {
      text: resultText(name, result, queued?.map(commandName)),
      nestedError: [result].flat().find((each) => each instanceof Error)?.message,
    };
  }

  /** Returns why a read-only console does not run a command. */
  #refusal(args) {
    if (!this.#catalog.hasFlags) return NO_FLAGS;
    const unknown = this.#catalog.unknownName(args.map(argumentText));
    return unknown === null ? READ_ONLY : `There is no command '${unknown}'.`;
  }

  /** Drops the waiting lines, which may depend on the connection's transaction. */
  #onClosed() {
    const count = this.#lines.splice(0).length;
    const dropped = count === 0 ? "" : ` Lines that were not run: ${wholeText(count)}.`;
    this.#showWaiting();
    this.#print("note", `Disconnected.${dropped} The next command connects again.`);
    this.#showPrompt();
  }

  #showPrompt() {
    setText(this.#part("prompt"), this.#session.state.prompt);
  }

  #print(className, text) {
    const output = this.#part("output"), entry = element("pre", { className }, clipped(text));
    this.#keepScrolled(() => {
      output.append(entry);
      if (output.childElementCount <= OUTPUT_ENTRIES_MAX) return;
      const keepsFailed = output.getElementsByClassName("failed").length <= FAILED_ENTRIES_MAX;
      const oldest = keepsFailed
        ? output.querySelector(":scope > :not(.failed)")
        : output.firstChild;
      // A command's reply goes with it.
      if (oldest.classList.contains("command")) oldest.nextSibling?.remove();
      oldest.remove();
      output.classList.add("trimmed");
    }, className === "command");
    return entry;
  }

  /** Follows new output, unless the user has scrolled up. */
  #keepScrolled(change, isForced = false) {
    const output = this.#part("output");
    const wasAtEnd = output.scrollHeight - output.scrollTop - output.clientHeight < 24;
    change();
    if (wasAtEnd || isForced) output.scrollTop = output.scrollHeight;
  }

  #onKey(event) {
    const { key } = event, count = this.#completions.length;
    const step = key === "ArrowDown" ? 1 : key === "ArrowUp" ? -1 : 0;
    if (key === "Escape") this.#showCompletions([]);
    else if (key === "Tab" && !event.shiftKey && count > 0) {
      this.#complete(Math.max(0, this.#selected));
    } else if (key === "Enter" && this.#selected >= 0) this.#complete(this.#selected);
    else if (key === "Enter" && !event.shiftKey && !event.isComposing) this.#submit();
    // The arrow keys move through the lines of a paste.
    else if (this.#input.value.includes("\n")) return;
    else if (step !== 0 && count > 0) {
      this.#select(Math.min(count - 1, Math.max(-1, this.#selected + step)));
    } else if (step !== 0) this.#recall(step);
    else return;
    event.preventDefault();
  }

  #recall(step) {
    const index = this.#historyIndex + step;
    if (index < 0 || index > this.#history.length) return;
    if (this.#historyIndex === this.#history.length) this.#draft = this.#input.value;
    this.#historyIndex = index;
    this.#setLine(this.#history[index] ?? this.#draft);
    // Hide the completions, so that the arrow keys keep moving through the history.
    this.#showCompletions([]);
  }

  #complete(index) {
    const line = this.#input.value, start = line.length - line.split(/\s/).at(-1).length;
    this.#setLine(`${line.slice(0, start)}${this.#completions[index].word} `);
    this.#input.focus();
  }

  #setLine(line) {
    this.#input.value = line;
    this.#suggest();
  }

  #suggest() {
    const lines = this.#input.value.split("\n");
    const line = lines.at(-1);
    const help = this.#catalog.help(line);
    this.#input.rows = Math.min(INPUT_ROWS_MAX, lines.length);
    setText(this.#part("syntax"), help?.syntax ?? "");
    setText(this.#part("summary"), help?.summary ?? HINT);
    this.#showCompletions(this.#catalog.completions(line));
  }

  #showCompletions(completions) {
    const list = this.#part("completions");
    this.#completions = completions;
    list.replaceChildren(...completions.map(({ word, summary }, i) =>
      element(
        "li",
        { id: `console-option-${i}`, role: "option", onclick: () => this.#complete(i) },
        element("b", { className: "mono" }, word),
        element("span", {}, summary),
      )
    ));
    list.hidden = completions.length === 0;
    this.#select(-1);
  }

  #select(index) {
    this.#selected = index;
    const options = [...this.#part("completions").children];
    options.forEach((option, i) => option.ariaSelected = String(i === index));
    options[index]?.scrollIntoView({ block: "nearest" });
    this.#input.setAttribute("aria-activedescendant", options[index]?.id ?? "");
  }
}

/** Returns a line as the console shows it, which is without its passwords. */
function echoOf(line) {
  const secret = SECRET.exec(splitLine(line)?.map(argumentText).join(" ") ?? line);
  return secret === null ? line : `${secret[0]} (redacted)`;
}

/** Formats a Pub/Sub message, MONITOR lines or another push. */
function pushText(push) {
  if (push.monitor !== undefined) return push.monitor.join("\n");
  if (push.message === undefined) return JSON.stringify(push);
  return `(message) ${argumentText(push.message.channel)} ${replyText(push.message.data)}`;
}

function clipped(text) {
  const more = text.length - REPLY_CHARACTERS_MAX;
  return more <= 0
    ? text
    : `${text.slice(0, REPLY_CHARACTERS_MAX)}\n… and ${wholeText(more)} more characters`;
}
