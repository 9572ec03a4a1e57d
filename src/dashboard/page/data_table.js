// A table of texts and bars. It is updated in place, which keeps the scroll position.
import { element, setText } from "./dom.js";

/**
 * A column has a `label`, and `text(row)`, `part(row)` for a bar that null hides, or both. Its
 * optional styles are `number`, `mono`, `whole` (no line breaks) and `minor` (hidden on phones).
 * `copy` adds a button that copies the text, and `onSelect(row)` makes the text a button.
 * `rowClass(row)` returns the class of a whole row.
 */
export class DataTable {
  #columns;
  #body = element("tbody");
  #empty = element("p", { className: "empty" });
  #defaultEmptyText;
  #scroll;
  #rowClass;
  #heading;
  #rows = [];

  constructor(parent, { id, title, columns, empty, rowClass }) {
    this.#rowClass = rowClass;
    this.#columns = columns;
    this.#defaultEmptyText = empty;
    const heading = element("h3", { id: `table-${id}` }, title);
    this.#heading = heading;
    const headers = columns.map((column) =>
      element("th", { scope: "col", className: classes({ ...column, mono: false }) }, column.label)
    );
    const head = element("thead", {}, element("tr", {}, ...headers));
    // A region that scrolls must be reachable by keyboard.
    this.#scroll = element(
      "div",
      { className: "scroll", tabIndex: 0, role: "region" },
      element("table", {}, head, this.#body),
    );
    this.#scroll.setAttribute("aria-labelledby", heading.id);
    parent.append(element("section", { className: "panel" }, heading, this.#scroll, this.#empty));
    this.show([]);
  }

  set title(text) {
    setText(this.#heading, text);
  }

  show(rows, emptyText = this.#defaultEmptyText) {
    this.#rows = rows;
    setText(this.#empty, emptyText);
    this.#scroll.hidden = rows.length === 0;
    this.#empty.hidden = rows.length > 0;
    while (this.#body.rows.length > rows.length) this.#body.deleteRow(-1);
    while (this.#body.rows.length < rows.length) this.#addRow();
    rows.forEach((row, i) => {
      const { cells } = this.#body.rows[i];
      if (this.#rowClass !== undefined) this.#body.rows[i].className = this.#rowClass(row);
      this.#columns.forEach(({ text, part }, j) => {
        if (text !== undefined) setText(cells[j].firstElementChild ?? cells[j], text(row));
        if (part === undefined) return;
        const value = part(row);
        Object.assign(cells[j].lastChild, { value: value ?? 0, hidden: value === null });
      });
    });
  }

  #addRow() {
    const index = this.#body.rows.length;
    this.#body.insertRow().append(...this.#columns.map((column, i) => {
      const cell = i === 0 ? element("th", { scope: "row" }) : element("td");
      cell.className = classes(column);
      if (column.onSelect !== undefined) {
        const onclick = () => column.onSelect(this.#rows[index]);
        cell.append(element("button", { type: "button", className: "link", onclick }));
      }
      if (column.part !== undefined) {
        if (column.text !== undefined) cell.append(element("span"));
        cell.append(element("progress", { max: 1, ariaLabel: column.label }));
      }
      if (column.copy) cell.append(...copyableText());
      return cell;
    }));
  }
}

function copyableText() {
  const text = element("span");
  const button = element("button", { type: "button", className: "copy" }, "Copy");
  button.onclick = () => {
    getSelection().selectAllChildren(text);
    // `navigator.clipboard` does not exist on a remote page without TLS.
    if (document.execCommand("copy")) setText(button, "Copied");
  };
  button.onblur = () => setText(button, "Copy");
  return [text, button];
}

function classes({ number, mono, whole, minor }) {
  return Object.entries({ number, mono, whole, minor }).filter(([, isOn]) => isOn)
    .map(([name]) => name).join(" ");
}
