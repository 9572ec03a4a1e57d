// The selected key: its content, and forms to edit it, set its TTL and delete it.
import { COLLECTIONS } from "./collection_pages.js";
import { CollectionView } from "./collection_view.js";
import { setTextWithUnits } from "./dom.js";
import { ExactText } from "./exact_text.js";
import { JSON_TYPE, KEY_GONE } from "./key_api.js";
import { bytesText, ttlText, wholeText } from "./number_texts.js";
import { ENTRY_KEY, entryText } from "./proxy_entry.js";
import { bytesOf, formattedJson, hexLines, isBinary, keyText } from "./value_texts.js";
import { VECTOR_TYPES, vectorText, vectorTypesOf } from "./vectors.js";

const HEX_BYTES_MAX = 2048;
const UNITS = { hash: "field", set: "member", zset: "member", list: "element", stream: "entry" };

export class KeyPanel {
  #root;
  #api;
  #listener;
  #key = null;
  /** What `KeyApi.read()` returned. `expiresAtMs` is null if the key is gone, and an edit remains. */
  #facts = null;
  /** The stored text with the user's edits. The text area itself shows every line ending as LF. */
  #edited = new ExactText("");
  /** The view of the open key's elements, or null if it is no collection. */
  #collection = null;
  #isRefreshing = false;
  /** Changes whenever a key is opened or closed, so that late replies are ignored. */
  #generation = 0;

  /** The listener has `onChanged(facts)`, `onRemoved(key)` after a deletion, and `onGone(key)`. */
  constructor(root, api, listener) {
    this.#root = root;
    this.#api = api;
    this.#listener = listener;
    this.#on("editor", "submit", () => this.#save());
    this.#on("value", "input", () => this.#noteChange());
    this.#on("format", "change", () => this.#showValue());
    this.#on("ttl-form", "submit", () => this.#expire(Number(this.#part("ttl").value)));
    this.#on("persist", "click", () => this.#expire(null));
    this.#on("reload", "click", () => this.select(this.#key));
    this.#on("remove", "click", () => this.#confirm(true));
    this.#on("keep", "click", () => this.#confirm(false));
    this.#on("remove-now", "click", () => this.#remove());
  }

  /** Opens a key, unless the user keeps an unsaved edit instead. Returns whether it does. */
  select(key) {
    if (!this.mayDiscard()) return false;
    this.#open(key);
    return true;
  }

  /** Asks the user before an unsaved edit is lost. */
  mayDiscard() {
    return !this.hasEdit || confirm(`Discard the unsaved edit of ${keyText(this.#key)}?`);
  }

  isOpen(key) {
    return JSON.stringify(key) === JSON.stringify(this.#key);
  }

  /** Reads the open key again. A collection keeps its page, and an unsaved edit stays. */
  async refresh() {
    if (this.#key === null || this.#isRefreshing) return;
    this.#isRefreshing = true;
    await this.#reread();
    this.#isRefreshing = false;
  }

  get hasEdit() {
    const facts = this.#facts;
    if (this.#collection !== null) return this.#collection.hasEdit;
    return facts !== null && isEditable(facts) && this.#edited.text !== facts.value;
  }

  #reread() {
    return this.#try(async (isCurrent) => {
      const facts = await this.#api.read(this.#key);
      if (!isCurrent()) return;
      if (this.#collection !== null && facts?.type === this.#facts.type) {
        this.#showFacts(facts);
        return await this.#collection.load(facts);
      }
      if (!this.hasEdit) return await this.#show(facts, this.#part("format").value);
      // The old value stays, because saving compares the key with it.
      this.#facts.expiresAtMs = facts?.expiresAtMs ?? null;
      this.#showTtl();
      if (facts === null) this.#listener.onGone(this.#key);
      this.#report(`${facts === null ? `${KEY_GONE} ` : ""}The edit has not been saved.`);
    });
  }

  /**
   * Opens a key. The previous key is closed first, because its forms would otherwise act on the new
   * one.
   */
  async #open(key) {
    if (this.#key !== key) this.close();
    this.#key = key;
    this.#generation++;
    this.#confirm(false, false);
    await this.#try(async (isCurrent) => {
      const facts = await this.#api.read(key);
      if (!isCurrent()) return;
      await this.#show(facts);
      // On a phone the panel is below the table.
      this.#part("name").scrollIntoView({ block: "nearest" });
    });
  }

  close() {
    this.#key = null;
    this.#facts = null;
    this.#collection = null;
    this.#part("ttl").value = "";
    this.#generation++;
    this.#report("");
    this.#part("open").hidden = true;
    this.#part("empty").hidden = false;
  }

  #part(name) {
    return this.#root.querySelector(`#key-${name}`);
  }

  #showFacts(facts) {
    this.#facts = facts;
    setTextWithUnits(this.#part("facts"), facts === null ? "" : factsText(facts));
    this.#showTtl();
    if (facts !== null) this.#listener.onChanged(facts);
  }

  /** Shows a key, in `format` if its value has that. */
  async #show(facts, format = "") {
    this.#showFacts(facts);
    this.#collection = null;
    this.#part("empty").hidden = true;
    this.#part("open").hidden = false;
    this.#part("name").textContent = keyText(this.#key);
    for (const name of ["collection", "format"]) this.#part(name).replaceChildren();
    for (const name of ["editor", "preview", "formats"]) this.#part(name).hidden = true;
    if (facts === null) {
      this.#listener.onGone(this.#key);
      return this.#report(KEY_GONE);
    }
    if (facts.type in COLLECTIONS) {
      const view = new CollectionView(this.#api, facts, {
        onFormats: (formats) => view === this.#collection && this.#offer(formats),
        onEdited: () => view === this.#collection && this.#reread(),
      });
      this.#collection = view;
      this.#part("collection").append(view.root);
      return await view.load(facts);
    }
    if (facts.value === null) return this.#report("The value is too large to display.");
    const formats = formatsOf(facts);
    this.#offer(formats);
    if (formats.includes(format)) this.#part("format").value = format;
    if (isEditable(facts)) {
      this.#part("value").value = facts.value;
      this.#edited = new ExactText(facts.value);
    }
    this.#showValue();
  }

  /** Fills the Format menu, which keeps the user's choice. */
  #offer(formats) {
    const menu = this.#part("format");
    const chosen = menu.value;
    const names = new Set(chosen === "" || formats.length === 0 ? formats : [...formats, chosen]);
    menu.replaceChildren(...[...names].map((it) => new Option(it, it, false, it === chosen)));
    this.#part("formats").hidden = names.size <= 1;
    this.#collection?.showAs(menu.value);
  }

  #showValue() {
    const facts = this.#facts;
    const format = this.#part("format").value;
    if (this.#collection !== null) return this.#collection.showAs(format);
    const isEditing = format === "Text" && isEditable(facts);
    this.#part("editor").hidden = !isEditing;
    this.#part("preview").hidden = isEditing;
    this.#part("preview").classList.toggle("wrapped", format !== "Hex");
    if (!isEditing) this.#part("preview").textContent = previewText(facts, format);
  }

  #noteChange() {
    const { value, selectionEnd } = this.#part("value");
    this.#edited.change(value, selectionEnd);
  }

  async #save() {
    // Browser extensions change the text area without an event.
    this.#noteChange();
    const { key, value } = this.#facts;
    await this.#try(async (isCurrent) => {
      await this.#api.write(key, this.#edited.text, value);
      const facts = await this.#api.read(key);
      if (!isCurrent()) return;
      // Stay in the editor, even if the text is JSON.
      await this.#show(facts, "Text");
      if (facts !== null) this.#report("Saved.");
    });
  }

  async #expire(seconds) {
    await this.#try(async (isCurrent) => {
      const outcome = await this.#api.expire(this.#key, seconds);
      if (!isCurrent()) return;
      this.#part("ttl").value = "";
      if (outcome === null) return await this.#show(null);
      if (this.#facts === null) return await this.#open(this.#key);
      this.#facts.expiresAtMs = outcome.expiresAtMs;
      this.#listener.onChanged(this.#facts);
      this.#showTtl();
      const hasFieldTtls = Number.isFinite(this.#collection?.expiresAtMs);
      const text = seconds === null ? persistText(outcome) : "The key's TTL is set.";
      this.#report(hasFieldTtls ? `${text} Its fields keep their own TTLs.` : text);
    });
  }

  async #remove() {
    const key = this.#key;
    await this.#try(async (isCurrent) => {
      await this.#api.remove(key);
      if (isCurrent()) this.close();
      this.#listener.onRemoved(key);
    });
  }

  /** Shows or hides the confirmation of a deletion. */
  #confirm(isAsking, movesFocus = true) {
    this.#part("remove").hidden = isAsking;
    this.#part("sure").hidden = !isAsking;
    if (movesFocus) this.#part(isAsking ? "keep" : "remove").focus();
  }

  /** Counts the TTLs down, and reads the key again once it or one of its fields has expired. */
  tick() {
    if (this.#facts === null || this.#facts.expiresAtMs === null) return;
    this.#showTtl();
    this.#collection?.showTtls();
    const expiresAtMs = Math.min(
      this.#facts.expiresAtMs,
      this.#collection?.expiresAtMs ?? Infinity,
    );
    if (expiresAtMs <= Date.now()) this.refresh();
  }

  #showTtl() {
    const text = this.#facts === null ? "" : expiryText(this.#facts.expiresAtMs);
    setTextWithUnits(this.#part("left"), text);
  }

  #on(name, type, handle) {
    this.#part(name).addEventListener(type, (event) => {
      event.preventDefault();
      handle();
    });
  }

  /**
   * Runs a request and reports its error. `run` gets a function that says whether the key is still
   * open.
   */
  async #try(run) {
    const generation = this.#generation, isCurrent = () => generation === this.#generation;
    this.#report("");
    try {
      await run(isCurrent);
    } catch (error) {
      if (isCurrent()) this.#report(error.message);
    }
  }

  #report(text) {
    this.#part("message").textContent = text;
  }
}

function isEditable({ type, value, isComplete }) {
  return type === "string" && isComplete && typeof value === "string";
}

/** The formats in which a value can be shown, the default first. Bytes do not reveal a number's type. */
function formatsOf({ key, type, value, isComplete }) {
  if (type === JSON_TYPE) return ["JSON"];
  const isText = typeof value === "string";
  return [
    ...ENTRY_KEY.test(key) ? ["Proxy entry"] : [],
    ...isText && isComplete && formattedJson(value) !== null ? ["JSON"] : [],
    ...isText ? ["Text"] : [],
    "Hex",
    ...isComplete && isBinary(value) ? vectorTypesOf(bytesOf(value)) : [],
  ];
}

function previewText({ key, value, length }, format) {
  if (format === "JSON") return formattedJson(value) ?? value;
  const bytes = bytesOf(value);
  if (format === "Proxy entry") return entryText(key, bytes, length);
  if (format in VECTOR_TYPES) return vectorText(bytes, format);
  const shown = format === "Hex" ? bytes.subarray(0, HEX_BYTES_MAX) : bytes;
  const text = format === "Hex" ? hexLines(shown) : value;
  return shown.length >= length
    ? text
    : `${text}\n… and ${wholeText(length - shown.length)} more bytes`;
}

function factsText({ type, length, encoding, memoryBytes }) {
  const unit = UNITS[type] ?? "byte", plural = unit === "entry" ? "entries" : `${unit}s`;
  return [
    type === JSON_TYPE ? "JSON" : type,
    ...length === null ? [] : [`${wholeText(length)} ${length === 1 ? unit : plural}`],
    `encoding ${encoding}`,
    `${bytesText(memoryBytes)} in memory`,
    "",
  ].join(" · ");
}

function persistText({ expiresAtMs, isChanged }) {
  if (expiresAtMs !== Infinity) {
    return "The key still expires, because a cache rule limits its age.";
  }
  return isChanged ? "The key's TTL is removed." : "The key has no TTL.";
}

function expiryText(expiresAtMs) {
  if (expiresAtMs === Infinity) return "no TTL";
  return expiresAtMs === null ? "" : `expires in ${ttlText(expiresAtMs)}`;
}
