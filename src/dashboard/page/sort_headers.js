// The column headers by which the user sorts a table. Each has `data-sort`, and holds a button.

export class SortHeaders {
  /** The `data-sort` of the chosen column, or null. */
  column;
  /** 1 for ascending, and -1 for descending. */
  direction = 1;
  #headers;

  constructor(table, column, onChange) {
    this.column = column;
    this.#headers = [...table.querySelectorAll("[data-sort]")];
    for (const header of this.#headers) {
      header.firstElementChild.addEventListener("click", () => {
        this.direction = header.dataset.sort === this.column ? -this.direction : 1;
        this.column = header.dataset.sort;
        this.#mark();
        onChange();
      });
    }
    this.#mark();
  }

  #mark() {
    const order = this.direction > 0 ? "ascending" : "descending";
    for (const header of this.#headers) {
      header.ariaSort = header.dataset.sort === this.column ? order : null;
    }
  }
}
