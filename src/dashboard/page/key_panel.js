// The selected key: its content, and forms to edit it, set its TTL and delete it.
import { COLLECTIONS } from "./collection_pages.js";
import { CollectionView } from "./collection_view.js";
import { setTextWithUnits } from "./dom.js";
import { ExactText } from "./exact_text.js";
import { JSON_TYPE, KEY_GONE } from "./key_api.js";
import { bytesText, durationText, wholeText } from "./number_texts.js";
import { ENTRY_KEY, entryText } from "./proxy_entry.js";
import { bytesOf, formattedJson, hexLines, isBinary, keyText } from "./value_texts.js";
import { isLikelyFloat32, VECTOR_TYPES, vectorOf, vectorText } from "./vectors.js";

const TICK_MS = 1000;
const HEX_BYTES_MAX = 2048;
const UNITS = { hash: "field", set: "member", zset: "member", list: "element", stream: "entry" };

export class KeyPanel {
  #root;
  #api;
  #listener;
  #key = null;
  /** What `KeyApi.read()` returned. */
  #facts = null;
  /** The stored text with the user's edits. The text area itself shows every line ending as LF. */
  #edited = new ExactText("");
  /** Changes whenever a key is opened or closed, so that late replies are ignored. */
  #generation = 0;

  /** The listener has `onChanged(facts)` and `onRemoved(key)`. */
  constructor(root, api, listener) {
    this.#root = root;
    this.#api = api;
    this.#listener = listener;
    this.#on("editor", "submit", () => this.#save());
    this.#on("value", "input", () => this.#noteChange());
    this.#on("format", "change", () => this.#showValue());
    this.#on("ttl-form", "submit", () => this.#expire(Number(this.#part("ttl").value)));
    this.#on("persist", "click", () => this.#expire(null));
    this.#on("reload", "click", () => this.open(this.#key));
    this.#on("remove", "click", () => this.#confirm(true));
    this.#on("keep", "click", () => this.#confirm(false));
    this.#on("remove-now", "click", () => this.#remove());
    setInterval(() => this.#showTtl(), TICK_MS);
  }

  /**
   * Opens a key. The previous key is closed first, because its forms would otherwise act on the new
   * one.
   */
  async open(key) {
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
    this.#key = this.#facts = null;
    this.#generation++;
    this.#report("");
    this.#part("open").hidden = true;
    this.#part("empty").hidden = false;
  }

  #part(name) {
    return this.#root.querySelector(`#key-${name}`);
  }

  async #show(facts) {
    this.#facts = facts;
    this.#part("empty").hidden = true;
    this.#part("open").hidden = false;
    this.#part("name").textContent = keyText(this.#key);
    setTextWithUnits(this.#part("facts"), facts === null ? "" : factsText(facts));
    this.#part("collection").replaceChildren();
    for (const name of ["editor", "preview", "formats"]) this.#part(name).hidden = true;
    this.#showTtl();
    if (facts === null) return this.#report(KEY_GONE);
    this.#listener.onChanged(facts);
    if (facts.type in COLLECTIONS) {
      const view = new CollectionView(this.#api, facts);
      this.#part("collection").append(view.root);
      return await view.load();
    }
    if (facts.value === null) return this.#report("The value is too large to display.");
    const formats = formatsOf(facts);
    this.#part("format").replaceChildren(...formats.map((format) => new Option(format)));
    this.#part("formats").hidden = formats.length === 1;
    if (isEditable(facts)) {
      this.#part("value").value = facts.value;
      this.#edited = new ExactText(facts.value);
    }
    this.#showValue();
  }

  #showValue() {
    const facts = this.#facts, format = this.#part("format").value;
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
      if (!await this.#api.write(key, this.#edited.text, value)) {
        throw new Error("Not saved: another client has changed the value. Reload to see it.");
      }
      const facts = await this.#api.read(key);
      if (!isCurrent()) return;
      await this.#show(facts);
      if (facts === null) return;
      // Stay in the editor, even if the text is JSON.
      if (isEditable(facts)) {
        this.#part("format").value = "Text";
        this.#showValue();
      }
      this.#report("Saved.");
    });
  }

  async #expire(seconds) {
    await this.#try(async (isCurrent) => {
      const expiresAtMs = await this.#api.expire(this.#key, seconds);
      if (!isCurrent()) return;
      this.#part("ttl").value = "";
      if (expiresAtMs === null) return await this.#show(null);
      if (this.#facts === null) return await this.open(this.#key);
      this.#facts.expiresAtMs = expiresAtMs;
      this.#listener.onChanged(this.#facts);
      this.#showTtl();
      if (seconds !== null) this.#report("TTL set.");
      else if (expiresAtMs === Infinity) this.#report("TTL removed.");
      else this.#report("The key still expires, because a cache rule limits its age.");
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

/** The formats in which a value can be shown, the most likely one first. */
function formatsOf({ key, type, value, isComplete }) {
  if (type === JSON_TYPE) return ["JSON"];
  const bytes = bytesOf(value), isText = typeof value === "string";
  const vectors = isComplete && isBinary(value)
    ? Object.keys(VECTOR_TYPES).filter((each) => vectorOf(bytes, each) !== null)
    : [];
  return [
    ...new Set([
      ...ENTRY_KEY.test(key) ? ["Proxy entry"] : [],
      ...vectors.length > 0 && isLikelyFloat32(bytes) ? ["FLOAT32"] : [],
      ...isText && isComplete && formattedJson(value) !== null ? ["JSON"] : [],
      ...isText ? ["Text"] : [],
      "Hex",
      ...vectors,
    ]),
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

function expiryText(expiresAtMs) {
  if (expiresAtMs === Infinity) return "no TTL";
  const leftMs = expiresAtMs - Date.now();
  return leftMs <= 0 ? "expired" : `expires in ${durationText(leftMs / 1000)}`;
}
