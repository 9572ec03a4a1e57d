// The selected key: its content, and forms to edit it, set its TTL and delete it.
import { COLLECTIONS } from "./collection_pages.js";
import { CollectionView } from "./collection_view.js";
import { setText, setTextWithUnits } from "./dom.js";
import { ExactText } from "./exact_text.js";
import { KEY_GONE } from "./key_api.js";
import { expiryText, factsText, formatsOf, persistText, previewText } from "./key_texts.js";
import { ReadSchedule } from "./read_schedule.js";
import { isDenied } from "./user_access.js";
import { keyText } from "./value_texts.js";

const REREAD_PAUSE_MS_MIN = 900;
const KEY_CHANGED = "Another client has changed the key.";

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
  #schedule = new ReadSchedule(REREAD_PAUSE_MS_MIN);
  /** The running requests that the user has asked for. */
  #requestCount = 0;
  #isChanging = false;
  /** Whether the message is the error of a periodic read. */
  #hasReadError = false;
  /** Changes whenever a key is opened, changed or closed, so that late replies are ignored. */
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

  /** Reads the open key again. A collection keeps its page, and an unsaved edit stays. */
  async refresh() {
    if (this.#key === null) return;
    await this.#try(async (isCurrent) => {
      const facts = await this.#api.read(this.#key);
      if (isCurrent()) await this.#update(facts);
    });
  }

  get hasEdit() {
    const facts = this.#facts;
    if (this.#collection !== null) return this.#collection.hasEdit;
    return facts !== null && isEditable(facts) && this.#edited.text !== facts.value;
  }

  /** Reads the open key periodically. Unlike `refresh()`, it keeps the message of the last action. */
  async #follow() {
    const generation = this.#generation;
    const { facts, error } = await this.#api.read(this.#key)
      .then((facts) => ({ facts }), (error) => ({ error }));
    if (generation !== this.#generation) return;
    if (error !== undefined) {
      // The user has lost the permission to read it.
      if (isDenied(error.message) && !this.hasEdit) this.close();
      this.#report(error.message);
      this.#hasReadError = true;
      return;
    }
    if (this.#hasReadError) this.#report("");
    // The first read has reported an error of the collection, such as a denied command.
    await this.#update(facts).catch(() => {});
  }

  /** Takes the open key as it has been read again, and redraws only what has changed. */
  async #update(facts) {
    this.#showActions();
    if (this.#collection !== null && facts?.type === this.#facts.type) {
      if (this.#facts.expiresAtMs === null) this.#report("");
      this.#showFacts(facts);
      return await this.#collection.load(facts);
    }
    const isSame = facts !== null && contentId(facts) === contentId(this.#facts);
    if (!this.hasEdit) {
      if (isSame) return this.#showFacts(facts);
      if (facts === null && this.#part("message").textContent === KEY_GONE) return;
      this.#report("");
      return await this.#show(facts, this.#part("format").value);
    }
    // The old value stays, because saving compares the key with it.
    const wasGone = this.#facts.expiresAtMs === null;
    this.#facts.expiresAtMs = facts?.expiresAtMs ?? null;
    this.#showTtl();
    if (facts === null) this.#listener.onGone(this.#key);
    const hasMessage = this.#part("message").textContent !== "";
    if (isSame && !wasGone || hasMessage && wasGone === (facts === null)) return;
    this.#report(`${facts === null ? KEY_GONE : KEY_CHANGED} The edit has not been saved.`);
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

  /** Offers only the changes that the user may make. */
  #showActions() {
    const { access } = this.#api;
    this.#part("ttl-form").hidden = !access.mayWrite("expire");
    this.#part("persist").hidden = !access.mayWrite("persist");
    this.#part("remove").hidden = !access.mayWrite("del") || !this.#part("sure").hidden;
    this.#part("value").readOnly = !access.mayWrite("set");
    this.#part("save").hidden = !access.mayWrite("set");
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
        onEdited: () => view === this.#collection && this.refresh(),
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
    // Replacing the options would close the open menu.
    if (String([...names]) !== String([...menu.options].map(({ value }) => value))) {
      menu.replaceChildren(...[...names].map((it) => new Option(it, it, false, it === chosen)));
    }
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
    await this.#change(async (isCurrent) => {
      await this.#api.write(key, this.#edited.text, value);
      const facts = await this.#api.read(key);
      if (!isCurrent()) return;
      // Stay in the editor, even if the text is JSON.
      await this.#show(facts, "Text");
      if (facts !== null) this.#report("Saved.");
    });
  }

  async #expire(seconds) {
    await this.#change(async (isCurrent) => {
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
    await this.#change(async (isCurrent) => {
      await this.#api.remove(key);
      if (isCurrent()) this.close();
      this.#listener.onRemoved(key);
    });
  }

  /** Shows or hides the confirmation of a deletion. */
  #confirm(isAsking, movesFocus = true) {
    this.#part("sure").hidden = !isAsking;
    this.#showActions();
    if (movesFocus) this.#part(isAsking ? "keep" : "remove").focus();
  }

  /** Counts the TTLs down, and follows the changes of other clients. */
  tick() {
    if (this.#key === null) return;
    this.#showTtl();
    this.#collection?.showTtls();
    if (this.#requestCount === 0) this.#schedule.run(() => this.#follow());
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

  /** Runs a write, unless one is running. The second click of a double click would contradict it. */
  async #change(run) {
    if (this.#isChanging) return;
    this.#isChanging = true;
    this.#generation++;
    await this.#try(run);
    this.#isChanging = false;
  }

  /**
   * Runs a request and reports its error. `run` gets a function that says whether the key is still
   * open.
   */
  async #try(run) {
    const generation = this.#generation;
    const isCurrent = () => generation === this.#generation;
    this.#report("");
    this.#requestCount++;
    try {
      await run(isCurrent);
    } catch (error) {
      if (isCurrent()) this.#report(error.message);
    }
    this.#requestCount--;
  }

  #report(text) {
    this.#hasReadError = false;
    setText(this.#part("message"), text);
  }
}

function contentId(facts) {
  return JSON.stringify([facts?.type, facts?.length, facts?.value]);
}

function isEditable({ type, value, isComplete }) {
  return type === "string" && isComplete && typeof value === "string";
}
