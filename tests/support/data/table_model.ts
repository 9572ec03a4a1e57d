// What a table should hold, as one map of rows for each version.

export type Row = Readonly<Record<string, unknown>>;
export type Rows = Map<string, Row>;

export interface ModelVersion {
  readonly number: number;
  readonly rows: Rows;
  /** The number of its whole load. */
  readonly origin: number;
  state: "staged" | "served" | "previous" | "rolled back";
}

export class TableModel {
  versions: ModelVersion[] = [];
  #lastNumber = 0;

  constructor(readonly keep: number) {}

  get served(): ModelVersion | undefined {
    return this.inState("served")[0];
  }

  inState(wanted: ModelVersion["state"]): ModelVersion[] {
    return this.versions.filter(({ state }) => state === wanted);
  }

  /** Adds a version, which is a whole load unless it has an `origin`. */
  add(rows: Rows, isStaged: boolean, origin?: number): void {
    const number = ++this.#lastNumber;
    const version: ModelVersion = { number, rows, origin: origin ?? number, state: "staged" };
    this.remove(this.inState("staged"));
    this.versions.push(version);
    if (isStaged) this.#trim();
    else this.serve(version);
  }

  serve(next: ModelVersion): void {
    const { state } = next;
    if (state === "served") return;
    for (const other of this.versions) {
      const isUpdate = other.origin !== other.number;
      if (other.state === "staged") other.state = isUpdate ? "rolled back" : "staged";
      else if (other.number > next.number) other.state = "rolled back";
      else if (other.state === "served") other.state = "previous";
    }
    next.state = "served";
    if (state === "staged") this.#trim();
  }

  /** Returns the number of IDs that had a row. */
  erase(ids: readonly string[]): number {
    return ids.filter((id) => this.versions.filter(({ rows }) => rows.delete(id)).length > 0)
      .length;
  }

  remove(versions: readonly ModelVersion[]): void {
    this.versions = this.versions.filter((version) => !versions.includes(version));
  }

  #trim(): void {
    const spare = [...this.inState("rolled back"), ...this.inState("previous")];
    const excess = Math.max(0, spare.length + 1 - this.keep);
    this.remove(spare.slice(0, excess).filter(({ number }) => number !== this.served?.origin));
  }
}
