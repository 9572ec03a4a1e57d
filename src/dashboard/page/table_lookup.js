// The form that reads one row of a table by its ID.
import { textNode } from "./collection_cells.js";
import { splitLine } from "./command_line.js";
import { element } from "./dom.js";
import { ReadSchedule } from "./read_schedule.js";
import { isMissing, missingText } from "./table_reader.js";
import { keyText, nameOfMember, quotedText } from "./value_texts.js";

const REREAD_PAUSE_MS_MIN = 1900;
const STATUS_COLUMN = "_status";
/** What the status of a row with live columns means, unless it is 1. */
const STATUS_TEXTS = {
  0: "It has no row with this ID, so only the live columns have values.",
  2: "A live value is unreadable, and shows as null: it is not of its type, or its key is no hash.",
};
const DURATION_TEXT = "Durations are in seconds.";
/** Stands for the key's columns if the user may not run TABLE.INFO. */
const UNKNOWN_KEY = [{ name: "ID", type: "one word per key column" }];

export class TableLookup {
  #form;
  #ids;
  #message;
  #body = element("tbody");
  #row;
  #target = null;
  /** The JSON of what the inputs were made for, and of what the shown row was read from. */
  #inputsId = null;
  #sourceId = null;
  /** Numbers the lookups, so that the reply to an earlier one is ignored. */
  #lookupNumber = 0;
  /** The ID's words and the JSON of the reply, while a row is shown. Otherwise null. */
  #shown = null;
  #schedule = new ReadSchedule(REREAD_PAUSE_MS_MIN);

  constructor(form) {
    this.#form = form;
    this.#ids = form.querySelector("#tables-ids");
    this.#message = form.querySelector("#tables-message");
    const headers = ["Column", "Value"].map((label) => element("th", { scope: "col" }, label));
    this.#row = element(
      "div",
      { id: "tables-row", className: "scroll", tabIndex: 0, role: "region", ariaLabel: "Row" },
      element("table", {}, element("thead", {}, element("tr", {}, ...headers)), this.#body),
    );
    form.append(this.#row);
    form.addEventListener("submit", (event) => {
      event.preventDefault();
      this.#lookUp();
    });
  }

  /** Selects the table. Without `version`, which is a part of TABLE.INFO, it reads the served one. */
  aim(client, name, version) {
    this.#target = { client, name, version };
    const key = (version?.key ?? UNKNOWN_KEY).map((column) => [column.name, column.type]);
    const inputsId = JSON.stringify([client.database, name, key]);
    const sourceId = JSON.stringify([inputsId, version?.version, version?.loaded_at_ms]);
    if (inputsId !== this.#inputsId) this.#ids.replaceChildren(...key.map(idInput));
    if (sourceId !== this.#sourceId) this.#clear();
    this.#inputsId = inputsId;
    this.#sourceId = sourceId;
  }

  /** Reads the shown row again, because it may have been erased, and its live columns change. */
  tick() {
    if (this.#shown !== null) this.#schedule.run(() => this.#read(() => this.#shown.words));
  }

  #clear() {
    this.#lookupNumber++;
    this.#shown = null;
    this.#row.hidden = true;
    this.#body.replaceChildren();
    this.#message.textContent = "";
  }

  #lookUp() {
    this.#clear();
    const typed = [...this.#form.querySelectorAll("input")].map(({ value }) => value);
    this.#read(() => idWords(typed, this.#target.version));
  }

  /** `readWords()` returns the ID's words, or throws an error for the user. */
  async #read(readWords) {
    const number = this.#lookupNumber;
    const { client, name, version } = this.#target;
    try {
      const words = readWords();
      const [[row], read] = await client.command(
        "TABLE.GET",
        name,
        ...version === undefined ? [] : ["VERSION", version.version],
        "WITHVERSION",
        "IDS",
        ...words,
      );
      const replyId = JSON.stringify([row, read]);
      if (number !== this.#lookupNumber || replyId === this.#shown?.replyId) return;
      this.#clear();
      if (row !== null) this.#shown = { words, replyId };
      this.#show(row, read, version?.columns ?? []);
    } catch ({ message }) {
      if (number !== this.#lookupNumber) return;
      this.#clear();
      this.#message.textContent = isMissing(message) ? missingText(name) : message;
    }
  }

  #show(row, versionNumber, columns) {
    if (row === null) {
      this.#message.textContent = `Version ${versionNumber} has no row with this ID.`;
      return;
    }
    const { [STATUS_COLUMN]: status, ...members } = row;
    const values = new Map(Object.entries(members).map(([name, it]) => [nameOfMember(name), it]));
    // An object has numeric names first, so the order comes from the table's description.
    const ordered = columns.length > 0 ? columns : [...values.keys()].map((name) => ({ name }));
    this.#body.append(...ordered.map(({ name, type = "" }) => {
      const value = values.get(name) ?? null;
      return element(
        "tr",
        {},
        element("th", { scope: "row", className: "mono" }, textNode(keyText(name))),
        element(
          "td",
          { className: value === null ? "mono null" : "mono" },
          textNode(cellText(value, type)),
        ),
      );
    }));
    this.#row.hidden = ordered.length === 0;
    const notes = [`From version ${versionNumber}.`, STATUS_TEXTS[status]];
    if (columns.some(({ type }) => type.includes("duration["))) notes.push(DURATION_TEXT);
    this.#message.textContent = notes.filter(Boolean).join(" ");
  }
}

function idInput([name, type]) {
  const input = element("input", { placeholder: type, spellcheck: false, autocapitalize: "off" });
  input.classList.toggle("integer", /^u?int/.test(type));
  return element("label", {}, keyText(name), input);
}

/** Spaces belong to an ID only in a column of strings. Bytes take quotes and escapes, as in the console. */
function idWords(typed, version) {
  return typed.flatMap((text, i) => {
    const type = version?.key[i].type ?? "bytes";
    if (type !== "bytes") return [type === "string" ? text : text.trim()];
    const words = splitLine(text);
    if (words === null) throw new Error("Unbalanced quotes.");
    return words;
  });
}

/** Only strings and bytes get quotes. The JSON also has times, NaN and large integers as strings. */
function cellText(value, type) {
  if (Array.isArray(value)) return `[${value.map((each) => cellText(each, type)).join(", ")}]`;
  if (isBytes(value) || typeof value === "string" && /string|bytes/.test(type)) {
    return quotedText(value);
  }
  if (value === null || typeof value !== "object") return Object.is(value, -0) ? "-0" : `${value}`;
  const members = Object.entries(value)
    .map(([name, each]) => `${keyText(nameOfMember(name))}: ${cellText(each, type)}`);
  return `{${members.join(", ")}}`;
}

/** A struct or a map has no member of this name, unless it has others too. */
function isBytes(value) {
  return value?.base64 !== undefined && Object.keys(value).length === 1;
}
