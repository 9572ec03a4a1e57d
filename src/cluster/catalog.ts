// Replicates what a primary's clients change outside the keyspace: ACL users, loaded scripts, the
// proxy's model versions and the format level.
//
// Workers change these on their own node. The primary compares them with what it has logged, and
// appends the difference. Snapshots do not contain the catalog; all of it is logged again after each
// snapshot's position instead. A replica forwards changes of users to the primaries, but its loaded
// scripts stay local until it becomes primary.
//
//   record   index of the piece, number of pieces, piece of the update's JSON in Base64
//
// A node ignores the parts of an update that it does not know, so these records are safe while a
// cluster runs several versions.
import {
  passwordRulesOf,
  recordOf,
  withDefaultPassword,
  withNewerPassword,
} from "../acl/configured_password.ts";
import { DEFAULT_USER } from "../acl/users.ts";
import { FIRST_FORMAT_LEVEL } from "../process/format_levels.ts";
import type { SharedVersions } from "../process/shared_versions.ts";
import type { Store } from "../store/store.ts";
import type { ControlRecord } from "./batch_sender.ts";
import type { CatalogUpdate, PasswordRecord } from "./migration/definitions.ts";
import { BATCH_CATALOG } from "./replication/batch.ts";

/** The most configured passwords that a `PasswordRecord` remembers. */
const REPLACED_PASSWORDS_MAX = 64;

/** A node's users as lines of an ACL file, in canonical form and with hashed passwords. */
export interface UserText {
  /** The configured password of the default user, or empty. */
  readonly password: string;
  read(): string;
  /** Changes the text atomically. */
  change(edit: (text: string) => string): void;
}

export interface CatalogOptions {
  readonly store: Store;
  readonly users: UserText;
  readonly clock: { readWallMs(): number };
  readonly versions: SharedVersions;
  readonly clusterState: { formatLevel: number };
  readonly recordBytesMax: number;
  /** Notifies the workers that users have changed, so that they update their connections. */
  onUsersChanged(): void;
  /** Reports a model's new version. */
  onVersionChanged(line: string): void;
}

export class Catalog {
  readonly #options: CatalogOptions;
  /** Each user's line, as of the last comparison or update. */
  #lines: Map<string, string>;
  /** The users that differ from the configuration: their lines, or null if deleted. */
  readonly #overrides = new Map<string, string | null>();
  /** The record that was logged with the default user's override. */
  #passwordRecord: PasswordRecord | undefined;
  /** The configured password is at least this old. */
  readonly #startedAtMs: number;
  /** The SHA-1 of each replicated script. */
  readonly #scripts = new Set<string>();
  /** When each model version that this node has logged was saved, by its ID. */
  #loggedVersions = new Map<string, number>();
  #loggedFormatLevel = FIRST_FORMAT_LEVEL;
  #pieces: string[] = [];

  constructor(options: CatalogOptions) {
    this.#options = options;
    this.#startedAtMs = options.clock.readWallMs();
    this.#lines = linesOf(options.users.read());
  }

  /** The names of the users that override this node's configuration. */
  get overriddenUsers(): string[] {
    return [...this.#overrides.keys()];
  }

  /** The whole catalog, as an update. */
  get contents(): CatalogUpdate {
    const scripts = [...this.#scripts].map((sha1) => [sha1, this.#scriptText(sha1)] as const);
    const { formatLevel } = this.#options.clusterState;
    return {
      users: [...this.#overrides],
      passwordRecord: this.#passwordRecord,
      scripts: scripts.filter(([, text]) => text !== null),
      versions: [...this.#options.versions.byId.values()],
      ...formatLevel > FIRST_FORMAT_LEVEL && { formatLevel },
    };
  }

  /** Returns the records for what has changed on this node since the last call. */
  takeChanges(): ControlRecord[] {
    const before = this.#lines, lines = this.#lines = linesOf(this.#options.users.read());
    const lacksRecord = this.#overrides.has(DEFAULT_USER) && !this.#isRecordComplete;
    const passwordRecord = this.#nextRecord(before.get(DEFAULT_USER)!, lines.get(DEFAULT_USER)!);
    const users = [...new Set([...before.keys(), ...lines.keys()])]
      .filter((name) =>
        before.get(name) !== lines.get(name) || name === DEFAULT_USER && lacksRecord
      )
      .map((name) => [name, lines.get(name) ?? null] as const);
    const loaded = new Set(this.#options.store.scripts.pinnedNames);
    const scripts = [...loaded.symmetricDifference(this.#scripts)]
      .map((sha1) => [sha1, loaded.has(sha1) ? this.#scriptText(sha1) : null] as const);
    const level = this.#options.clusterState.formatLevel;
    const formatLevel = level === this.#loggedFormatLevel ? undefined : level;
    this.#remember({ users, passwordRecord, scripts, formatLevel });
    const all = [...this.#options.versions.byId.values()];
    const versions = all.filter(({ id, savedAtMs }) => this.#loggedVersions.get(id) !== savedAtMs);
    this.#loggedVersions = new Map(all.map(({ id, savedAtMs }) => [id, savedAtMs]));
    return this.encode({ users, passwordRecord, scripts, versions, formatLevel });
  }

  /** Splits an update into control records. An empty update needs none. */
  encode(update: CatalogUpdate): ControlRecord[] {
    const { users, scripts, versions = [], formatLevel } = update;
    const isEmpty = users.length + scripts.length + versions.length === 0;
    if (isEmpty && formatLevel === undefined) return [];
    const text = new TextEncoder().encode(JSON.stringify(update)).toBase64();
    const step = this.#options.recordBytesMax >> 1, count = Math.ceil(text.length / step);
    return Array.from({ length: count }, (_, i) => ({
      kind: BATCH_CATALOG,
      text: `${i} ${count} ${text.slice(i * step, (i + 1) * step)}`,
    }));
  }

  /** Applies a record of another node. An update whose first pieces are missing is skipped. */
  applyRecord(text: string): void {
    const [index, count, piece] = text.split(" ");
    if (index === "0") this.#pieces = [];
    if (Number(index) !== this.#pieces.length) return;
    if (this.#pieces.push(piece!) < Number(count)) return;
    const json = new TextDecoder().decode(Uint8Array.fromBase64(this.#pieces.splice(0).join("")));
    this.apply(JSON.parse(json));
  }

  /** Applies an update that is already in the log, or will be logged with the whole catalog. */
  apply(update: CatalogUpdate): void {
    this.install(update);
    this.#remember(update);
  }

  /** Changes this node's catalog as a client would. */
  install(changes: CatalogUpdate): void {
    const { scripts, versions = [], formatLevel } = changes;
    const users = this.#usersInForce(changes);
    const { store, users: userText, onUsersChanged, onVersionChanged } = this.#options;
    if (formatLevel !== undefined) this.#options.clusterState.formatLevel = formatLevel;
    for (const line of this.#options.versions.merge(versions) ?? []) onVersionChanged(line);
    for (const [sha1, text] of scripts) {
      if (text === null) store.scripts.remove(sha1);
      else if (store.scripts.has(sha1)) store.scripts.keep(sha1);
      else store.scripts.put(sha1, Uint8Array.fromBase64(text));
    }
    const current = linesOf(userText.read());
    if (users.every(([name, line]) => (current.get(name) ?? null) === line)) return;
    userText.change((text) => [...update(linesOf(text), users).values()].join("\n"));
    onUsersChanged();
  }

  /** Returns an update's users as they apply under this node's configured password. */
  #usersInForce({ users, passwordRecord: record }: CatalogUpdate): CatalogUpdate["users"] {
    const { password } = this.#options.users;
    const inForce = (line: string): string => {
      if (record === undefined || password === "") return withNewerPassword(line, null, password);
      const isLineNewer = record.changedAtMs > this.#startedAtMs ||
        record.replaced.includes(recordOf(password));
      return isLineNewer ? line : withDefaultPassword(line, password);
    };
    return users.map(([name, line]) => [name, line && inForce(line)]);
  }

  /** Whether the record would lead this node to the same password after a restart. */
  get #isRecordComplete(): boolean {
    const record = this.#passwordRecord;
    if (record === undefined) return false;
    return record.changedAtMs <= this.#startedAtMs ||
      record.replaced.includes(recordOf(this.#options.users.password));
  }

  /** Returns the record to log with the default user's `line`, which was `before`. */
  #nextRecord(before: string, line: string): PasswordRecord {
    const { users, clock } = this.#options;
    const { replaced, changedAtMs } = this.#passwordRecord ?? { replaced: [], changedAtMs: 0 };
    const isChanged = passwordRulesOf(before) !== passwordRulesOf(line);
    return {
      replaced: [...new Set([...replaced, recordOf(users.password)])].slice(
        -REPLACED_PASSWORDS_MAX,
      ),
      changedAtMs: isChanged ? clock.readWallMs() : changedAtMs,
    };
  }

  #remember(changes: CatalogUpdate): void {
    const { users, passwordRecord, scripts, formatLevel } = changes;
    if (users.some(([name]) => name === DEFAULT_USER)) this.#passwordRecord = passwordRecord;
    this.#loggedFormatLevel = formatLevel ?? this.#loggedFormatLevel;
    update(this.#lines, this.#usersInForce(changes));
    for (const [name, line] of users) this.#overrides.set(name, line);
    for (const [sha1, text] of scripts) {
      if (text === null) this.#scripts.delete(sha1);
      else this.#scripts.add(sha1);
    }
  }

  #scriptText(sha1: string): string | null {
    return this.#options.store.scripts.find(sha1)?.toBase64() ?? null;
  }
}

/** Returns the lines of an ACL file by user name. */
function linesOf(text: string): Map<string, string> {
  const lines = text.split(/[\r\n]+/).map((line) => line.trim());
  const ofUsers = lines.filter((line) => line !== "" && !line.startsWith("#"));
  return new Map(ofUsers.map((line) => [line.split(/\s+/, 2)[1]!, line]));
}

function update(lines: Map<string, string>, users: CatalogUpdate["users"]): Map<string, string> {
  for (const [name, line] of users) {
    if (line === null) lines.delete(name);
    else lines.set(name, line);
  }
  return lines;
}
