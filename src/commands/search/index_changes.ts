// The commands that create, change and drop indexes, as one shard group runs them.
import { slotCount, SLOTS } from "../../bytes/slots.ts";
import { settleChanges } from "../../keyspace/bulk_delete.ts";
import { SEARCH_INDEXES_MAX } from "../../limits.ts";
import { OUT_OF_MEMORY, SYNTAX, walFailed } from "../../protocol/error_replies.ts";
import { encodeDefinition, type IndexDefinition } from "../../search/definition.ts";
import type { SearchIndex } from "../../search/search_index.ts";
import type { EffectLog } from "../../wal/effects.ts";
import { writeFailure } from "../context/bulk_deletion.ts";
import type { CommandContext, Finish } from "../context/context.ts";
import { CHANGES, READS } from "../prefix_permissions.ts";
import { ArgumentReader, fail, textOf } from "./argument_reader.ts";
import { deleteDocuments } from "./document_deletion.ts";
import { checkPermissions, mayAccess, noSuchIndex, openIndex } from "./index_access.ts";
import { readAlteration, readDefinition } from "./schema_arguments.ts";

/**
 * The reply waits this long for existing keys to be indexed. The scan then continues in the
 * background.
 */
const SCAN_WAIT_MS = 1000;
/** GLIDE gives up after 250 ms by default, since Valkey does not wait at all. */
const GLIDE_SCAN_WAIT_MS = 20;
const DEFINITION_BYTES_MAX = 262_144;
const ALIASES_MAX = 100;
/** The WAL bytes that an effect needs in addition to the definition. */
const EFFECT_BYTES = 64;
const NO_DEFINITION = new Uint8Array(0);
const OK: Finish = (reply) => reply.ok();
const encoder = new TextEncoder();

/** New definitions by index name. A null definition drops the index. */
export type Definitions = ReadonlyMap<string, IndexDefinition | null>;
export type Outcome = Finish | Promise<Finish>;

/** A command whose arguments and permissions have been checked. */
export interface IndexChange {
  /**
   * Returns the definitions to store. It is called again with all shards locked, and throws a
   * SearchError to reject the command.
   */
  definitions(): Definitions;
  /** Starts fetching what `definitions()` needs. It is called while the context is still valid. */
  prepare?(): Promise<void>;
  /** Returns whether the index leaves out existing keys. */
  skipsScan?(name: string): boolean;
  /** For FT.DROPINDEX DD: the index whose documents are deleted first. */
  readonly emptiedIndex?: SearchIndex;
}

type Parser = (c: CommandContext, args: readonly Uint8Array[]) => IndexChange;

/** The parsers of the commands that change indexes, by command name. */
export const INDEX_CHANGES: Readonly<Record<string, Parser>> = {
  "ft.create"(c, args) {
    const { definition, skipsScan } = readDefinition(new ArgumentReader(args)),
      name = textOf(args[1]);
    const find = createIndexFinder(c);
    checkPermissions(c, definition, READS);
    // A new index hides an alias of the same name and so redirects its clients. The user must
    // therefore be allowed to change the index that has the alias.
    const mayChange = mayAccess(c, CHANGES);
    const check = () => {
      const old = find(name);
      if (old?.name === name) fail("Index already exists");
      if (old !== null && !mayChange(old.definition)) fail(`ERR Alias already exists: ${name}`);
    };
    // Check permissions during parsing too. In a cluster, only the coordinating node knows the
    // user, and that node only parses the command.
    if (find(name)?.name !== name) check();
    const definitions = () => (check(), new Map([[name, definition]]));
    return { definitions, skipsScan: () => skipsScan };
  },

  "ft.alter"(c, args) {
    const { name } = openIndex(c, textOf(args[1]), CHANGES), get = createDefinitionGetter(c, name);
    return {
      definitions: () => new Map([[name, readAlteration(new ArgumentReader(args), get())]]),
    };
  },

  "ft.dropindex"(c, args) {
    const reader = new ArgumentReader(args), deletesKeys = reader.accept("DD");
    if (!reader.isDone) fail(SYNTAX);
    if (deletesKeys && c.isInTransaction) {
      fail("ERR FT.DROPINDEX DD is not allowed in a transaction");
    }
    const index = openIndex(c, textOf(args[1]), CHANGES),
      get = createDefinitionGetter(c, index.name);
    const definitions = () => (get(), new Map([[index.name, null]]));
    return deletesKeys ? { definitions, emptiedIndex: index } : { definitions };
  },

  "ft.aliasadd": (c, args) => moveAlias(c, textOf(args[1]), textOf(args[2]), false),
  "ft.aliasupdate": (c, args) => moveAlias(c, textOf(args[1]), textOf(args[2]), true),
  "ft.aliasdel": (c, args) => moveAlias(c, textOf(args[1]), null, true),
};

/**
 * Returns a function that finds an index in the session's current database. It does not use the
 * context, which serves other commands while this one waits.
 */
function createIndexFinder(
  { services: { searches }, session: { database } }: CommandContext,
): (name: string) => SearchIndex | null {
  return (name) => searches.find(database, name);
}

/** Returns a getter for the index's latest definition. It throws if the index has been dropped. */
function createDefinitionGetter(c: CommandContext, name: string): () => IndexDefinition {
  const find = createIndexFinder(c), id = find(name)?.definition.id;
  return () => {
    const definition = find(name)?.definition;
    return definition !== undefined && definition.id === id ? definition : fail(noSuchIndex(name));
  };
}

function moveAlias(
  c: CommandContext,
  alias: string,
  to: string | null,
  mayExist: boolean,
): IndexChange {
  const find = createIndexFinder(c), target = to === null ? null : openIndex(c, to, CHANGES).name;
  const getTarget = target === null ? null : createDefinitionGetter(c, target), owner = find(alias);
  if (owner !== null && mayExist) checkPermissions(c, owner.definition, CHANGES);
  return {
    definitions() {
      const changed = new Map<string, IndexDefinition>(), old = find(alias);
      if (target === null && (old === null || old.name === alias)) {
        fail(`ERR Alias does not exist: ${alias}`);
      }
      if (old !== null) {
        if (!mayExist || old.name === alias || old.name !== owner?.name) {
          fail(`ERR Alias already exists: ${alias}`);
        }
        const aliases = old.definition.aliases!.filter((each) => each !== alias);
        changed.set(old.name, { ...old.definition, aliases });
      }
      if (target === null) return changed;
      const definition = changed.get(target) ?? getTarget!(),
        aliases = [...definition.aliases ?? [], alias];
      if (aliases.length > ALIASES_MAX) {
        fail(`ERR an index can have at most ${ALIASES_MAX} aliases`);
      }
      return changed.set(target, { ...definition, aliases });
    },
  };
}

/**
 * Applies a change to this shard group. `continueInCluster` takes over if slots have moved to
 * another group while documents were being deleted.
 */
export function applyChange(
  c: CommandContext,
  change: IndexChange,
  continueInCluster?: () => Outcome,
): Outcome {
  const { store, services: { searches }, session: { database }, isInTransaction } = c;
  const effects = c.effects as EffectLog | null;
  const scanWaitMs = c.session.isGlide ? GLIDE_SCAN_WAIT_MS : SCAN_WAIT_MS;
  if (searches.memory === null) {
    fail(
      "ERR search is unavailable: address space for its indexes could not be reserved at startup",
    );
  }
  const logBytes = () =>
    encode(change.definitions()).reduce(
      (sum, { name, text }) => sum + name.length * 3 + text.length + EFFECT_BYTES,
      0,
    );
  const commit = (): Outcome => {
    const names = storeDefinitions(c, database, change, isInTransaction);
    const unfilled: SearchIndex[] = [];
    for (const name of names) {
      const index = searches.find(database, name);
      if (index === null || index.isFilled) continue;
      if (change.skipsScan?.(name)) index.skipScan();
      else unfilled.push(index);
    }
    if (unfilled.length === 0) return OK;
    const fill = async (companions?: readonly SearchIndex[]) => {
      for (const index of unfilled) await searches.fill(index, companions);
    };
    if (isInTransaction) {
      // Defer the scan so that it does not run under the transaction's locks. It then also fills
      // the transaction's other indexes.
      void searches.pause().then(() => fill());
      return OK;
    }
    return new Promise((resolve) => {
      const timer = setTimeout(() => resolve(OK), scanWaitMs);
      void fill(unfilled).then(() => {
        clearTimeout(timer);
        resolve(OK);
      });
    });
  };
  const bytes = logBytes(), { emptiedIndex } = change;
  if (emptiedIndex === undefined && change.prepare === undefined) {
    if (effects === null || effects.hasSpaceFor(bytes)) return commit();
    if (isInTransaction) return effects.admitHeld(bytes) ? commit() : fail(OUT_OF_MEMORY);
  }
  const deletion = emptiedIndex && deleteDocuments(c, emptiedIndex);
  return (async () => {
    if (change.prepare !== undefined) await change.prepare();
    // Drop the index last, so that the command can be repeated if the server stops midway.
    const deleted = await deletion,
      isPartial = deleted !== undefined && slotCount(deleted.slots) < SLOTS;
    if (isPartial && continueInCluster !== undefined) return continueInCluster();
    while (effects !== null) {
      const failure = writeFailure(c);
      if (failure !== null) fail(walFailed(failure));
      if (effects.admit(logBytes(), searches.nowMs())) break;
      await effects.waitForSpace();
    }
    try {
      return commit();
    } finally {
      settleChanges(store, effects);
    }
  })();
}

function encode(definitions: Definitions): { name: string; text: Uint8Array }[] {
  return [...definitions].map(([name, definition]) => {
    const text = definition === null ? NO_DEFINITION : encodeDefinition(definition);
    if (text.length + name.length <= DEFINITION_BYTES_MAX) return { name, text };
    return fail(`ERR an index definition can have at most ${DEFINITION_BYTES_MAX} bytes`);
  });
}

/**
 * Stores and logs the new definitions, and returns the names of the changed indexes. It locks all
 * shards, so that an index sees every later write.
 */
function storeDefinitions(
  { store, effects, services: { searches } }: CommandContext,
  database: number,
  change: IndexChange,
  isInTransaction: boolean,
): string[] {
  let names: string[] = [], failure: unknown = null;
  store.withAllLocked(() => {
    try {
      const changes = encode(change.definitions());
      const added = changes.filter(({ name, text }) =>
        text.length > 0 && searches.find(database, name)?.name !== name
      );
      const dropped = changes.filter(({ text }) => text.length === 0);
      const growth = added.length - dropped.length;
      if (growth > 0 && searches.all.length + growth > SEARCH_INDEXES_MAX) {
        fail(`ERR a server can have at most ${SEARCH_INDEXES_MAX} search indexes`);
      }
      for (const { name, text } of changes) {
        if (text.length === 0) store.searches.remove(database, name);
        else if (!store.searches.put(database, name, text)) fail(OUT_OF_MEMORY);
        effects?.searchIndex(database, encoder.encode(name), text);
      }
      names = changes.map(({ name }) => name);
    } catch (error) {
      failure = error;
    }
    if (!isInTransaction) effects?.publish();
  });
  if (failure !== null) throw failure;
  searches.refresh();
  return names;
}
