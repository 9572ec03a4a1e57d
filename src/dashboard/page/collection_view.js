// Shows a collection as a paged table, with the consumer groups of a stream and the tools of a hash.
import { cellOf, formatsOf } from "./collection_cells.js";
import { COLLECTIONS, readGroups, readPage } from "./collection_pages.js";
import { DataTable } from "./data_table.js";
import { element, setText } from "./dom.js";
import { FieldEditor } from "./field_editor.js";
import { durationText, ttlText, wholeText } from "./number_texts.js";
import { SortHeaders } from "./sort_headers.js";
import { keyText } from "./value_texts.js";

const GROUPS = {
  id: "groups",
  title: "Consumer groups",
  empty: "The stream has no consumer groups.",
  columns: [
    { label: "Group", mono: true, whole: true, text: ({ name }) => keyText(name) },
    { label: "Consumers", number: true, text: ({ consumers }) => wholeText(consumers) },
    { label: "Pending", number: true, text: ({ pending }) => wholeText(pending) },
    { label: "Lag", number: true, text: ({ lag }) => lag === null ? "–" : wholeText(lag) },
    { label: "Last delivered", mono: true, whole: true, text: (it) => it["last-delivered-id"] },
  ],
};

const CONSUMERS = {
  id: "consumers",
  title: "Consumers",
  empty: "",
  columns: [
    { label: "Consumer", mono: true, whole: true, text: ({ name }) => keyText(name) },
    { label: "Group", mono: true, whole: true, text: ({ group }) => keyText(group) },
    { label: "Pending", number: true, text: ({ pending }) => wholeText(pending) },
    { label: "Idle", number: true, text: ({ idle }) => durationText(idle / 1000) },
  ],
};

/**
 * The view of one collection. Each opened key gets its own instance, so a late reply cannot appear
 * under another key.
 */
export class CollectionView {
  root = element("div", { className: "collection" });
  #api;
  #facts;
  #onFormats;
  /** The cells of the current page. */
  #rows = [];
  #groups = element("div", { id: "key-groups", className: "stack" });
  #body = element("tbody");
  #range = element("span", { id: "key-range", className: "hint", role: "status" });
  #previous = element("button", { type: "button", disabled: true }, "Previous");
  #next = element("button", { type: "button", disabled: true }, "Next");
  #pager = element("div", { className: "row pager" }, this.#previous, this.#next, this.#range);
  /** For each page that is known to exist: where it starts, and the rows before it. */
  #pages = [{ position: undefined, offset: 0 }];
  #index = 0;
  /** Numbers the reads, so that the reply to an earlier one is ignored. */
  #readNumber = 0;
  #search = element("input", { type: "search", ariaLabel: "Find fields", spellcheck: false });
  #sort;
  /** Null unless the key is a hash. */
  #editor = null;

  /**
   * Each page calls `onFormats(names)` with the formats of its values, and awaits `showAs()`.
   * `onEdited()` is called after the user has changed the key, and must call `load()`.
   */
  constructor(api, { key, type }, { onFormats, onEdited }) {
    this.#api = api;
    this.#onFormats = onFormats;
    const headers = COLLECTIONS[type].columns.map((label) =>
      type === "hash" ? sortHeader(label) : element("th", { scope: "col" }, label)
    );
    const head = element("thead", {}, element("tr", {}, ...headers));
    this.root.append(
      element(
        "div",
        { id: "key-rows", className: "scroll", tabIndex: 0, role: "region", ariaLabel: "Elements" },
        element("table", { className: `rows-${type}` }, head, this.#body),
      ),
      this.#pager,
    );
    this.#previous.addEventListener("click", () => this.#showPage(this.#index - 1));
    this.#next.addEventListener("click", () => this.#showPage(this.#index + 1));
    this.#sort = new SortHeaders(head, null, () => this.#showPage(0));
    if (type === "hash") this.#addHashTools(new FieldEditor(api, key, onEdited));
  }

  get hasEdit() {
    return this.#editor?.hasEdit ?? false;
  }

  /** The first expiry time of the fields on the page, or Infinity. */
  get expiresAtMs() {
    return Math.min(...this.#rows.flat().filter((cell) => typeof cell === "number"));
  }

  /** Reads the current page. `facts` is what `KeyApi.read()` returned. */
  async load(facts) {
    this.#facts = facts;
    await this.#showPage(this.#index);
    if (this.#facts.type !== "stream") return;
    const groups = await readGroups(this.#api, this.#facts.key);
    const parent = this.#groups;
    parent.replaceChildren();
    new DataTable(parent, GROUPS).show(groups);
    const consumers = groups.flatMap(({ name, members }) =>
      members.map((member) => ({ ...member, group: name }))
    );
    if (consumers.length > 0) new DataTable(parent, CONSUMERS).show(consumers);
    this.root.append(parent);
  }

  /** Draws the page, with its binary values in this format. */
  showAs(format) {
    const onField = (field) => this.#editor.open(field);
    this.#body.replaceChildren(
      ...this.#rows.map((row) =>
        element("tr", {}, ...row.map((cell) => cellOf(cell, format, onField)))
      ),
    );
  }

  showTtls() {
    this.#rows.forEach((row, i) => {
      const last = row.at(-1);
      if (typeof last === "number") setText(this.#body.rows[i].lastChild, ttlText(last));
    });
  }

  #addHashTools(editor) {
    this.#editor = editor;
    this.#search.placeholder = "Find fields";
    this.#search.addEventListener("input", () => this.#showPage(0));
    const add = element("button", { type: "button", onclick: () => editor.open() }, "Add field");
    this.root.prepend(element("div", { className: "row pager find" }, this.#search, add));
    this.root.append(editor.root);
  }

  async #showPage(index) {
    const number = ++this.#readNumber;
    const { position, offset } = this.#pages[index];
    const { column, direction } = this.#sort;
    const query = { text: this.#search.value, column, direction };
    try {
      const { rows, next } = await readPage(this.#api, this.#facts, position, query);
      if (number !== this.#readNumber) return;
      if (index !== this.#index) this.root.querySelector("#key-rows").scrollTop = 0;
      this.#index = index;
      if (next !== null) this.#pages[index + 1] = { position: next, offset: offset + rows.length };
      this.#rows = rows;
      this.#editor?.update(rows.map(([{ field }]) => field));
      this.#onFormats(formatsOf(rows));
      this.#previous.disabled = index === 0;
      this.#next.disabled = next === null;
      this.#previous.hidden = index === 0 && next === null;
      this.#next.hidden = this.#previous.hidden;
      this.#range.textContent = this.#rangeText(offset, query.text !== "", next === null);
    } catch (error) {
      if (number !== this.#readNumber) return;
      this.#next.disabled = true;
      this.#range.textContent = error.message;
    }
  }

  #rangeText(offset, isSearch, isLast) {
    const { length } = this.#rows;
    const range = `${wholeText(offset + 1)}–${wholeText(offset + length)}`;
    if (!isSearch) {
      return length === 0 ? "No elements." : `${range} of ${wholeText(this.#facts.length)}`;
    }
    if (length > 0) return `Matches ${range}`;
    return isLast ? "No field matches." : "No field has matched yet. Next continues the search.";
  }
}

function sortHeader(label) {
  const button = element("button", { type: "button", className: "sort" }, label);
  const header = element("th", { scope: "col" }, button);
  header.dataset.sort = label;
  return header;
}
