// The Tables page: what is loaded and how old it is, and one table's versions, columns and rows.
import { offerDatabases } from "./command_client.js";
import { DataTable } from "./data_table.js";
import { setText, showNotice } from "./dom.js";
import { bytesText, durationText, momentText, partText, wholeText } from "./number_texts.js";
import { TableLookup } from "./table_lookup.js";
import { missingText, TableReader } from "./table_reader.js";
import { ageS, phasePart, problemsOf, servedOf, stateText } from "./table_status.js";
import { isDenied } from "./user_access.js";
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
const SIZE = versionColumn("On disk", ({ bytes }) => bytesText(bytes));
const RESIDENT = versionColumn("Resident", ({ resident }) => resident === 1 ? "yes" : "no", {
  number: false,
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
        part: ({ table: { info } }) => phasePart(info),
      },
      versionColumn("Version", ({ version }) => String(version), { minor: true }),
      AGE,
      versionColumn("Max. age", (_, { info }) => maxAgeText(info), { minor: true }),
      ROWS,
      versionColumn("Columns", ({ columns }) => wholeText(columns.length), { minor: true }),
      { ...SIZE, minor: true },
      { ...RESIDENT, minor: true },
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
      RESIDENT,
      SIZE,
      { ...ROWS, minor: true },
      { ...AGE, minor: true },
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
  /** The open table, or null for the first one. */
  #name = null;
  /** The `versionId()` of the version that the user has clicked, or null for the served one. */
  #versionId = null;
  /** The table that the user had open and that does not exist, or null. */
  #missingName = null;

  /** `createClient()` returns a new `CommandClient`. */
  constructor(root, createClient) {
    this.#root = root;
    this.#createClient = createClient;
    const onTable = ({ table }) => this.#select(table.name, null);
    const onVersion = ({ table, version }) => this.#select(table.name, versionId(table, version));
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

  /** Opens the table that the URL names, such as `#/tables?db=1&table=users`. */
  activate() {
    const query = new URLSearchParams(location.hash.split("?")[1]);
    const menu = this.#part("database");
    const database = [...menu.options].find(({ value }) => value === (query.get("db") ?? "0"));
    if (query.size > 0 && database !== undefined) {
      if (!database.selected) {
        database.selected = true;
        this.#useDatabase();
      }
      this.#name = query.get("table");
      if (this.#name !== null) this.#reader.expect(this.#name);
    }
    this.#writeUrl();
    this.refresh();
    this.tick();
  }

  refresh() {
    this.#reader.invalidate();
  }

  async tick() {
    await this.#reader.update();
    this.#draw();
    this.#lookup.tick();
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

  #select(name, id) {
    this.#name = name;
    this.#versionId = id;
    this.#missingName = null;
    this.#writeUrl();
    this.#draw();
  }

  #writeUrl() {
    if (this.#root.hidden) return;
    const query = new URLSearchParams({
      ...this.#client.database !== 0 && { db: this.#client.database },
      ...this.#name !== null && { table: this.#name },
    });
    history.replaceState(null, "", query.size === 0 ? "#/tables" : `#/tables?${query}`);
  }

  /** Returns the open table. The first one takes the place of one that does not exist. */
  #chooseTable() {
    const { tables } = this.#reader;
    if (tables.has(this.#missingName)) this.#missingName = null;
    if (tables.has(this.#name) || this.#reader.isExpected(this.#name)) {
      return tables.get(this.#name);
    }
    this.#missingName = this.#name ?? this.#missingName;
    const all = [...tables.values()];
    const first = all.find(({ info }) => info) ?? all[0];
    if (first === undefined && this.#name === null) return undefined;
    // A table that appears later must not take the place of the open one.
    this.#name = first?.name ?? null;
    this.#writeUrl();
    return first;
  }

  #draw() {
    const { hasRead, listError } = this.#reader;
    const tables = [...this.#reader.tables.values()];
    const open = this.#chooseTable();
    const rows = tables.map((table) => ({
      table,
      version: table.info === null ? undefined : servedOf(table.info),
      isSelected: table === open,
    }));
    const emptyText = listError === null ? NO_TABLES : "No table is known.";
    this.#list.show(rows, hasRead ? emptyText : undefined);
    const problems = tables.flatMap(problemsOf);
    showNotice(this.#part("notice"), {
      lines: [
        ...this.#missingName === null ? [] : [missingText(this.#missingName)],
        ...problems.map(({ text }) => text),
      ],
      isFailing: problems.some(({ isFailing }) => isFailing),
    });
    this.#part("by-name").hidden = !isDenied(listError);
    setText(this.#part("status"), isDenied(listError) ? NO_LIST : listError ?? "");
    this.#part("open").hidden = open === undefined;
    if (open !== undefined) this.#drawTable(open);
  }

  #drawTable(table) {
    const { name, info, error } = table;
    const versions = info?.versions.toSorted((a, b) => b.version - a.version) ?? [];
    const clicked = versions.find((version) => versionId(table, version) === this.#versionId);
    if (clicked === undefined && info !== null) this.#versionId = null;
    const shown = clicked ?? versions.find(({ version }) => version === info.served) ?? versions[0];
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

/** It changes with the served version, so that a click does not outlast a switch or a load. */
function versionId({ name, info }, { version, loaded_at_ms: loadedAtMs }) {
  return JSON.stringify([name, info.served, version, loadedAtMs]);
}

function versionStateText(version) {
  return [
    version.state,
    ...version.is_update === 1 ? ["update"] : [],
    ...version.bad_pages > 0 ? ["damaged"] : [],
    ...version.rewrite_pending === 1 ? ["rewrite pending"] : [],
  ].join(", ");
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
