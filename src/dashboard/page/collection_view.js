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
  /** What each drawn cell shows. A cell that stays keeps its focus, selection and open details. */
  #drawnIds = new WeakMap();
  /** The tables of a stream's groups and consumers, once they have been read. */
  #streamTables = null;
  #body = element("tbody");
  #range = element("span", { id: "key-range", className: "hint", role: "status" });
  #previous = element("button", { type: "button", disabled: true }, "Previous");
  #next = element("button", { type: "button", disabled: true }, "Next");
  #pager = element("div", { className: "row pager" }, this.#previous, this.#next, this.#range);
  /** For each page that is known to exist: where it starts, and the rows before it. */
  #pages = [{ position: undefined, offset: 0 }];
  #index = 0;
  /** The page that was asked for last, which may not have arrived yet. */
  #wantedIndex = 0;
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
    await this.#showPage(this.#wantedIndex);
    if (this.#facts.type !== "stream") return;
    const groups = await readGroups(this.#api, this.#facts.key);
    const consumers = groups.flatMap(({ name, members }) =>
      members.map((member) => ({ ...member, group: name }))
    );
    this.#streamTables ??= this.#addStreamTables();
    this.#streamTables.groups.show(groups);
    this.#streamTables.consumers.show(consumers);
    this.#streamTables.consumersRoot.hidden = consumers.length === 0;
  }

  /** Draws the page, with its binary values in this format. */
  showAs(format) {
    const onField = this.#editor?.mayEdit ? (field) => this.#editor.open(field) : null;
    const body = this.#body;
    while (body.rows.length > this.#rows.length) body.deleteRow(-1);
    this.#rows.forEach((row, i) => {
      const drawnRow = body.rows[i] ?? body.insertRow();
      row.forEach((cell, j) => {
        const drawn = drawnRow.cells[j] ?? drawnRow.insertCell();
        const id = JSON.stringify([format, onField !== null, cell], withoutNumbers);
        if (this.#drawnIds.get(drawn) === id) return;
        const fresh = cellOf(cell, format, onField);
        this.#drawnIds.set(fresh, id);
        drawn.replaceWith(fresh);
      });
    });
    this.showTtls();
  }

  showTtls() {
    this.#rows.forEach((row, i) => {
      const last = row.at(-1);
      if (typeof last === "number") setText(this.#body.rows[i].lastChild, ttlText(last));
    });
  }

  #addStreamTables() {
    const root = element("div", { id: "key-groups", className: "stack" });
    const groups = new DataTable(root, GROUPS);
    const consumersRoot = root.appendChild(element("div"));
    this.root.append(root);
    return { groups, consumers: new DataTable(consumersRoot, CONSUMERS), consumersRoot };
  }

  #addHashTools(editor) {
    this.#editor = editor;
    this.#search.placeholder = "Find fields";
    this.#search.addEventListener("input", () => this.#showPage(0));
    this.root.prepend(
      element("div", { className: "row pager find" }, this.#search, editor.addButton),
    );
    this.root.append(editor.root);
  }

  async #showPage(index) {
    const number = ++this.#readNumber;
    this.#wantedIndex = index;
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
      setText(this.#range, this.#rangeText(offset, query.text !== "", next === null));
    } catch (error) {
      if (number !== this.#readNumber) return;
      this.#next.disabled = true;
      setText(this.#range, error.message);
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

/** Expiry times differ a little at each read, and `showTtls()` draws them. */
function withoutNumbers(_name, value) {
  return typeof value === "number" ? 0 : value;
}

function sortHeader(label) {
  const button = element("button", { type: "button", className: "sort" }, label);
  const header = element("th", { scope: "col" }, button);
  header.dataset.sort = label;
  return header;
}
