// The form that adds a field to a hash, and changes or deletes one.
import { element } from "./dom.js";
import { ExactText } from "./exact_text.js";
import { isBinary, keyText } from "./value_texts.js";

const NOT_EDITABLE = "A binary or long value can only be deleted here.";
const NEW_FIELD = { name: null, value: "" };

export class FieldEditor {
  root;
  addButton = element("button", { type: "button", hidden: true }, "Add field");
  #api;
  #key;
  #onEdited;
  /** `{name, value}` as it was read, or null while the form is closed. */
  #field = null;
  #edited = new ExactText("");
  #isChanging = false;
  #name = element("input", {
    id: "field-name",
    className: "mono",
    spellcheck: false,
    required: true,
  });
  #value = element("textarea", { id: "field-value", rows: 3, spellcheck: false });
  #save = element("button", { className: "primary" }, "Save field");
  #remove = element("button", { type: "button", className: "danger" }, "Delete field…");
  #form;
  #message = element("p", { id: "field-message", className: "hint", role: "status" });

  /** Awaits `onEdited()` after each change of the hash. */
  constructor(api, key, onEdited) {
    this.#api = api;
    this.#key = key;
    this.#onEdited = onEdited;
    const cancel = element("button", { type: "button", onclick: () => this.#close() }, "Cancel");
    this.#form = element(
      "form",
      { className: "field-editor", autocomplete: "off", hidden: true },
      element("label", { htmlFor: this.#name.id }, "Field name"),
      this.#name,
      element("label", { htmlFor: this.#value.id }, "Field value"),
      this.#value,
      element("div", { className: "row" }, this.#save, cancel, this.#remove),
    );
    this.root = element("div", {}, this.#form, this.#message);
    this.#value.addEventListener("input", () => this.#noteChange());
    this.addButton.addEventListener("click", () => this.open());
    this.#remove.addEventListener("click", () => this.#delete());
    this.#form.addEventListener("submit", (event) => {
      event.preventDefault();
      this.#write();
    });
  }

  /** Whether the user may change or delete a field. */
  get mayEdit() {
    return ["hsetex", "hdel"].some((name) => this.#api.access.mayWrite(name));
  }

  get hasEdit() {
    return this.#field !== null && isText(this.#field) && this.#edited.text !== this.#field.value;
  }

  /** Opens a field of `readHash()`, or a new one. */
  open(field = NEW_FIELD) {
    if (this.hasEdit && !confirm("Discard the unsaved edit of the field?")) return;
    this.#show(field);
    (field === NEW_FIELD || !isText(field) ? this.#name : this.#value).focus();
  }

  /** Takes the fields as they have been read again. The open one follows, unless it has an edit. */
  update(fields) {
    this.addButton.hidden = !this.#api.access.mayWrite("hsetnx");
    if (this.#field === null || this.hasEdit) return;
    const id = JSON.stringify(this.#field.name);
    const field = fields.find(({ name }) => JSON.stringify(name) === id);
    if (field !== undefined && field.value !== this.#field.value) this.#show(field);
  }

  #show(field) {
    const isNew = field === NEW_FIELD;
    const isEditable = isText(field);
    this.#field = field;
    this.#name.value = isNew ? "" : keyText(field.name);
    this.#name.readOnly = !isNew;
    this.#value.value = isEditable ? field.value : "";
    this.#edited = new ExactText(isEditable ? field.value : "");
    this.#value.disabled = !isEditable;
    this.#save.disabled = !isEditable;
    this.#save.hidden = !isNew && !this.#api.access.mayWrite("hsetex");
    this.#remove.hidden = isNew || !this.#api.access.mayWrite("hdel");
    this.#form.hidden = false;
    this.#message.textContent = isEditable ? "" : NOT_EDITABLE;
  }

  #noteChange() {
    this.#edited.change(this.#value.value, this.#value.selectionEnd);
  }

  #write() {
    // Browser extensions change the text area without an event.
    this.#noteChange();
    const isNew = this.#field === NEW_FIELD;
    const name = isNew ? this.#name.value : this.#field.name;
    const old = isNew ? null : this.#field.value;
    this.#run(() => this.#api.writeField(this.#key, name, this.#edited.text, old), "Field saved.");
  }

  #delete() {
    const { name } = this.#field;
    if (!confirm(`Delete the field ${keyText(name)}?`)) return;
    this.#run(() => this.#api.command("HDEL", this.#key, name), "Field deleted.");
  }

  /** Runs a write, unless one is running. The second click of a double click would contradict it. */
  async #run(write, doneText) {
    if (this.#isChanging) return;
    this.#isChanging = true;
    const field = this.#field;
    try {
      await write();
    } catch (error) {
      this.#message.textContent = error.message;
      return;
    } finally {
      this.#isChanging = false;
    }
    if (field === this.#field) this.#close();
    await this.#onEdited();
    this.#message.textContent = doneText;
  }

  #close() {
    this.#field = null;
    this.#form.hidden = true;
    this.#message.textContent = "";
  }
}

function isText({ value }) {
  return value !== null && !isBinary(value);
}
