// The Tables page: what is loaded and how old it is, and one table's versions, columns and rows.
import { offerDatabases } from "./command_client.js";
import { DataTable } from "./data_table.js";
import { setText, showNotice } from "./dom.js";
import { bytesText, durationText, momentText, partText, wholeText } from "./number_texts.js";
import { TableLookup } from "./table_lookup.js";
import { TableReader } from "./table_reader.js";
import { ageS, isDenied, problemsOf, servedOf, stateText } from "./table_status.js";
import { keyText } from "./value_texts.js";

const NO_TABLES = "No tables yet. Load one with: mayfly table load NAME FILE.parquet --key COLUMN";
const NO_LIST = "This user may not run TABLE.LIST, so open a table by its name.";
const NO_INFO = "This user may not run TABLE.INFO for this table.";

/** A column for rows that are `{table, version}`. The version is undefined if none is served. */
function versionColumn(label, text, styles = {}) {
  const textOf = ({ table, version }) => version === undefined ? "–" : text(version, table);
  return { label, number: true, text: textOf, ...styles };
}

const AGE = versionColumn("Age", (version, table) => durationText(ageS(table, version)));
const ROWS = versionColumn("Rows", ({ rows }) => wholeText(rows));
const SIZE = versionColumn("Size", ({ bytes }) => bytesText(bytes), { minor: true });
const READ_FROM = versionColumn("Read from", (it) => it.resident === 1 ? "memory" : "disk", {
  number: false,
  minor: true,
});
const LOADED_AT = versionColumn("Loaded at", (it) => momentText(it.loaded_at_ms), { minor: true });

function listSpec(onSelect) {
  return {
    id: "tables",
    title: "Tables",
    empty: "Reading the tables…",
    rowClass({ table, isSelected }) {
      const problems = problemsOf(table);
      const level = problems.some(({ isFailing }) => isFailing) ? "failing" : "warning";
      return `${problems.length > 0 ? level : ""} ${isSelected ? "selected" : ""}`;
    },
    columns: [
      { label: "Table", mono: true, text: ({ table }) => table.name, onSelect },
      {
        label: "State",
        text: ({ table }) => stateText(table),
        part: ({ table: { info } }) => info?.loading === 1 ? info.load_percent / 100 : null,
      },
      versionColumn("Version", ({ version }) => String(version), { minor: true }),
      AGE,
      versionColumn("Max. age", (_, { info }) => maxAgeText(info), { minor: true }),
      ROWS,
      versionColumn("Columns", ({ columns }) => wholeText(columns.length), { minor: true }),
      SIZE,
      LOADED_AT,
    ],
  };
}

function versionsSpec(onSelect) {
  return {
    id: "versions",
    title: "Versions",
    empty: "No version is complete yet.",
    rowClass: ({ isSelected }) => isSelected ? "selected" : "",
    columns: [
      versionColumn("Version", ({ version }) => String(version), { number: false, onSelect }),
      versionColumn("State", versionStateText, { number: false }),
      AGE,
      ROWS,
      SIZE,
      READ_FROM,
      LOADED_AT,
    ],
  };
}

const COLUMNS = {
  id: "columns",
  title: "Columns",
  empty: "No columns are known.",
  columns: [
    { label: "Column", mono: true, text: ({ name }) => keyText(name) },
    { label: "Type", mono: true, text: ({ type }) => type },
    { label: "Nulls", number: true, text: nullsText },
    { label: "Source", text: ({ source }) => source },
  ],
};

export class TablesPage {
  #root;
  #createClient;
  #client;
  #reader;
  #list;
  #versions;
  #columns;
  #lookup;
  /** The user's choices, or null for the first table and for its served version. */
  #name = null;
  #versionNumber = null;

  /** `createClient()` returns a new `CommandClient`. */
  constructor(root, createClient) {
    this.#root = root;
    this.#createClient = createClient;
    const onTable = ({ table }) => this.#select(table.name, null);
    const onVersion = ({ table, version: { version } }) =>
      this.#select(table.name, version === table.info.served ? null : version);
    this.#list = new DataTable(this.#part("list"), listSpec(onTable));
    this.#versions = new DataTable(this.#part("versions"), versionsSpec(onVersion));
    this.#columns = new DataTable(this.#part("columns"), COLUMNS);
    this.#lookup = new TableLookup(this.#part("lookup"));
    offerDatabases(this.#part("database"));
    this.#part("database").addEventListener("change", () => {
      this.#useDatabase();
      this.#select(null, null);
      this.tick();
    });
    this.#part("form").addEventListener("submit", (event) => {
      event.preventDefault();
      this.#openByName(this.#part("name").value.trim());
    });
    this.#useDatabase();
  }

  activate() {
    this.refresh();
    this.tick();
  }

  refresh() {
    this.#reader.invalidate();
  }

  async tick() {
    await this.#reader.update();
    this.#draw();
  }

  #part(name) {
    return this.#root.querySelector(`#tables-${name}`);
  }

  /** A new reader keeps late replies about the former database apart. */
  #useDatabase() {
    this.#client = this.#createClient();
    this.#client.database = Number(this.#part("database").value);
    this.#reader = new TableReader(this.#client);
  }

  async #openByName(name) {
    const error = await this.#reader.add(name);
    setText(this.#part("name-error"), error ?? "");
    if (error === null) this.#select(name, null);
  }

  #select(name, versionNumber) {
    this.#name = name;
    this.#versionNumber = versionNumber;
    this.#draw();
  }

  #draw() {
    const { hasRead, listError } = this.#reader;
    const tables = [...this.#reader.tables.values()];
    const open = this.#reader.tables.get(this.#name) ?? tables.find(({ info }) => info) ??
      tables[0];
    // A table that appears later must not take the place of the open one.
    this.#name = open?.name ?? null;
    const rows = tables.map((table) => ({
      table,
      version: table.info === null ? undefined : servedOf(table.info),
      isSelected: table === open,
    }));
    const emptyText = listError === null ? NO_TABLES : "No table is known.";
    this.#list.show(rows, hasRead ? emptyText : undefined);
    const problems = tables.flatMap(problemsOf);
    showNotice(this.#part("notice"), {
      lines: problems.map(({ text }) => text),
      isFailing: problems.some(({ isFailing }) => isFailing),
    });
    this.#part("by-name").hidden = listError === null;
    setText(this.#part("status"), isDenied(listError) ? NO_LIST : listError ?? "");
    this.#part("open").hidden = open === undefined;
    if (open !== undefined) this.#drawTable(open);
  }

  #drawTable(table) {
    const { name, info, error } = table;
    const versions = info?.versions.toSorted((a, b) => b.version - a.version) ?? [];
    const shown = versions.find(({ version }) => version === this.#versionNumber) ??
      versions.find(({ version }) => version === info.served) ?? versions[0];
    this.#versions.title = `Versions of ${name}`;
    this.#versions.show(
      versions.map((version) => ({ table, version, isSelected: version === shown })),
      isDenied(error) ? NO_INFO : error ?? undefined,
    );
    this.#columns.title = shown === undefined ? "Columns" : `Columns of version ${shown.version}`;
    this.#columns.show(shown === undefined ? [] : columnRows(shown));
    const isReadable = isDenied(error) || shown?.key.length > 0;
    this.#part("lookup").hidden = !isReadable;
    if (isReadable) this.#lookup.aim(this.#client, name, shown);
  }
}

function maxAgeText({ max_age_seconds: seconds }) {
  return seconds === null ? "–" : durationText(seconds);
}

function versionStateText({ state, bad_pages: badCount, rewrite_pending: isPending }) {
  return state + (badCount > 0 ? ", damaged" : "") + (isPending === 1 ? ", rewrite pending" : "");
}

function columnRows({ key, columns, rows, live_key: liveKey }) {
  return [
    ...key.map((column) => ({ ...column, rows, source: "key" })),
    ...columns.map((it) => ({
      ...it,
      rows,
      source: it.live === 1 ? `live, from ${liveKey}` : "file",
    })),
  ];
}

/** The nulls were counted at the load, so they say nothing about a live column's present values. */
function nullsText({ nulls, rows, live }) {
  if (live === 1) return "–";
  return nulls === 0 ? "0" : `${wholeText(nulls)} (${partText(nulls / rows)})`;
}
