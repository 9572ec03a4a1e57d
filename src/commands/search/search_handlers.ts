// The handlers of the search commands. They are loaded on first use, with everything that queries
// need.
import { SYNTAX } from "../../protocol/error_replies.ts";
import { CursorStore } from "../../search/cursor_store.ts";
import { loadLanguage } from "../../search/text/word_forms.ts";
import { groupReply } from "../cluster/slot_deletion.ts";
import { repliesToGlide } from "../connection/glide_clients.ts";
import type { CommandContext, Finish } from "../context/context.ts";
import { QUERY, Wait } from "../context/wait.ts";
import { CHANGES, READS } from "../prefix_permissions.ts";
import { distributedPage, readCursor } from "./aggregate_plan.ts";
import { ArgumentReader, copyArguments, fail, textOf } from "./argument_reader.ts";
import { ClusterQuery } from "./cluster_query.ts";
import { ClusterSearch } from "./cluster_search.ts";
import { insertDefaultDialect } from "./default_dialect.ts";
import {
  changesOf,
  checksumOf,
  type Difference,
  differenceTo,
  digestOf,
} from "./definition_digest.ts";
import { deleteDocuments } from "./document_deletion.ts";
import {
  checkPermissions,
  errorReply,
  indexOpener,
  isBeforeExec,
  mayAccess,
  openIndex,
} from "./index_access.ts";
import { applyChange, INDEX_CHANGES, type Outcome } from "./index_changes.ts";
import { RESULTS_MAX } from "./query_arguments.ts";
import { planAndRunQuery, PLANNERS, runTask, type ShardPart } from "./query_execution.ts";
import type { QueryContext } from "./query_plan.ts";
import {
  type DefinitionList,
  DEFINITIONS_CHANGING,
  fingerprintOf,
  fromBase64,
} from "./shard_protocol.ts";

export { respond } from "./index_access.ts";

const CURSOR_CANNOT_WAIT =
  "ERR a cursor over several shard groups cannot be read in a script, or after SELECT in MULTI";

/**
 * Loads the stemmers that the indexes or the running command need. Returns null if they are ready.
 */
export function loadLanguages(c: CommandContext): Promise<void> | null {
  let loading: Promise<void> | null = null;
  for (const language of c.services.searches.languages) loading ??= loadLanguage(language);
  for (let i = 2; i < c.argCount - 1; i++) {
    if (c.argIs(i, "LANGUAGE")) loading ??= loadLanguage(c.argText(i + 1).toLowerCase());
  }
  if (c.argIs(0, "FT.CURSOR")) {
    const index = c.services.searches.find(c.session.database, c.argText(2));
    if (index !== null) {
      loading ??= loadLanguage(new CursorStore(index).languageOf(c.argInteger(3)));
    }
  }
  return loading;
}

function commandName(args: readonly Uint8Array[]): string {
  return textOf(args[0]).toLowerCase();
}

function deletesDocuments(args: readonly Uint8Array[]): boolean {
  return commandName(args) === "ft.dropindex" && args.length === 3 && /^DD$/i.test(textOf(args[2]));
}

function isAuthoritative({ services }: CommandContext): boolean {
  return services.cluster?.slots.isFirstOwner() ?? true;
}

export const handlers = {
  /** Runs one of the query commands in PLANNERS. */
  query(c: CommandContext): void {
    const args = copyArguments(c);
    const name = commandName(args);
    const planner = PLANNERS[name];
    if (name === "ft.search" || name === "ft.aggregate") insertDefaultDialect(args, c);
    const cluster = ClusterSearch.of(c);
    if (cluster === null) {
      const reopen = indexOpener(c, c.argText(1), READS);
      const index = reopen(c.session.database);
      const slots = c.services.cluster?.slots;
      if (slots === undefined || c.isInTransaction) {
        return planAndRunQuery(c, index, planner, args, { reopen });
      }
      // If the first slots leave during the query, it may miss their documents.
      const again = new ClusterQuery(c);
      const replacement = () => slots.isShared ? again.run(args, planner, index) : null;
      return planAndRunQuery(c, index, planner, args, { replacement, reopen });
    }
    const index = c.services.searches.find(c.session.database, c.argText(1));
    if (index !== null) checkPermissions(c, index.definition, READS);
    c.wait = Wait.forReply(QUERY, new ClusterQuery(c).run(args, planner, index).catch(errorReply));
  },

  /** Runs one of the commands in INDEX_CHANGES. */
  change(c: CommandContext): Outcome {
    const args = copyArguments(c), name = commandName(args), cluster = ClusterSearch.of(c);
    if (cluster === null) {
      const coordinator = new ClusterSearch(c);
      return applyChange(
        c,
        INDEX_CHANGES[name](c, args),
        () => coordinator.dropWithDocuments(args),
      );
    }
    // Check permissions here, because the other nodes do not know the user.
    if (c.session.permissions !== null) INDEX_CHANGES[name](c, args);
    return deletesDocuments(args) ? cluster.dropWithDocuments(args) : cluster.change(args);
  },

  /** FT._LIST */
  list(c: CommandContext): Outcome {
    const mayRead = mayAccess(c, READS);
    const isGlide = repliesToGlide(c);
    const finish = (list: DefinitionList): Finish => (reply) => {
      const visible = list.filter(([, definition]) => mayRead(definition));
      if (isGlide) reply.array(visible.length);
      else reply.set(visible.length);
      for (const [name] of visible) reply.bulkText(name);
    };
    return ClusterSearch.of(c)?.definitions().then(finish) ?? finish(localDefinitions(c));
  },

  /** FT.CURSOR READ index cursor [COUNT count] */
  readCursor(c: CommandContext): void {
    const index = openIndex(c, c.argText(2), READS),
      reader = new ArgumentReader(copyArguments(c), 3);
    const id = reader.integer(),
      count = reader.accept("COUNT") ? reader.integer(1, RESULTS_MAX) : 0;
    if (!reader.isDone) fail(SYNTAX);
    const { cluster, searches } = c.services;
    const page = cluster && distributedPage({ index, searches }, id, count);
    if (page !== null) {
      if (c.isInTransaction) fail(CURSOR_CANNOT_WAIT);
      const query = new ClusterQuery(c);
      const loading = isBeforeExec(c) ? query.loadAhead(index, id, count) : query.load(page, index);
      c.wait = Wait.forReply(QUERY, loading.catch(errorReply));
    }
    if (page !== null || isBeforeExec(c)) return;
    const start = (context: QueryContext) => readCursor(context, id, count);
    runTask(c, { index, heldBytes: 0, isInfo: true, start });
  },

  /** FT.CURSOR DEL index cursor */
  deleteCursor(c: CommandContext): Outcome {
    const cursors = new CursorStore(openIndex(c, c.argText(2), READS));
    cursors.delete(new ArgumentReader(copyArguments(c), 3).integer());
    return (reply) => reply.ok();
  },

  /** FT._SHARD PART bytes <QUERY | LIST | LOAD documents> fingerprint command index [argument ...] */
  shardPart(c: CommandContext): Outcome | void {
    return runPart(c, c.argText(3), nodeArguments(c).slice(2), c.argInteger(2));
  },

  /** FT._SHARD DEFINITIONS */
  shardDefinitions(c: CommandContext): Outcome {
    return describeDefinitions(c, (list) => JSON.stringify(list));
  },

  /** FT._SHARD CHECKSUM index: the checksum, then a space and the index's name if it exists. */
  shardChecksum(c: CommandContext): Outcome {
    return describeDefinitions(c, (list, [name]) => {
      const index = c.services.searches.find(c.session.database, textOf(name));
      return checksumOf(list) + (index === null ? "" : ` ${index.name}`);
    });
  },

  /** FT._SHARD DIFF digest */
  shardDiff(c: CommandContext): Outcome {
    return describeDefinitions(c, (list, [digest]) => JSON.stringify(differenceTo(list, digest)));
  },

  /** FT._SHARD CHANGE command [argument ...] */
  shardChange(c: CommandContext): Outcome {
    const args = nodeArguments(c);
    if (!isAuthoritative(c)) fail(DEFINITIONS_CHANGING);
    return applyChange(c, INDEX_CHANGES[commandName(args)](c, args));
  },

  /** FT._SHARD EMPTY index */
  shardEmpty(c: CommandContext): Outcome {
    const index = openIndex(c, textOf(nodeArguments(c)[0]), CHANGES);
    return deleteDocuments(c, index).then(({ count, slots }) => groupReply(count, slots));
  },

  /** FT._SHARD SYNC checksum */
  shardSync(c: CommandContext): Outcome {
    return adoptDefinitions(c, textOf(nodeArguments(c)[0]));
  },
};

/** Replies with a text about the database's definitions, if this is the first group. */
function describeDefinitions(
  c: CommandContext,
  describe: (list: DefinitionList, args: Uint8Array[]) => string,
): Outcome {
  const args = nodeArguments(c);
  if (!isAuthoritative(c)) fail(DEFINITIONS_CHANGING);
  const text = describe(localDefinitions(c), args);
  return (reply) => reply.bulkText(text);
}

/**
 * Replaces the database's definitions with the first group's, unless they have that checksum. The
 * group fetches them itself, because a later copy may have overtaken this one.
 */
function adoptDefinitions(c: CommandContext, checksum: string): Outcome {
  const { store, session: { database } } = c;
  const version = store.searches.changes;
  const own = localDefinitions(c);
  if (checksumOf(own) === checksum) return (reply) => reply.ok();
  if (isAuthoritative(c)) fail(DEFINITIONS_CHANGING);
  let difference: Difference = { list: [], buckets: [] };
  return applyChange(c, {
    async prepare() {
      difference = await new ClusterSearch(c).difference(digestOf(own));
    },
    definitions() {
      const changes = changesOf(difference, localDefinitions(c, database));
      const isSuperseded = isAuthoritative(c) || store.searches.changes !== version;
      return changes.size > 0 && isSuperseded ? fail(DEFINITIONS_CHANGING) : changes;
    },
    skipsScan: (name) => difference.list.some(([each, , skipsScan]) => each === name && skipsScan),
  });
}

/** Runs this shard group's part of a query. The documents of LOAD are `Page.keys` as JSON. */
function runPart(
  c: CommandContext,
  subcommand: string,
  words: Uint8Array[],
  bytesMax: number,
): Outcome | void {
  const keys: string[] | null = subcommand === "LOAD" ? JSON.parse(textOf(words.shift()!)) : null;
  const [fingerprint, ...args] = words;
  const index = c.services.searches.find(c.session.database, textOf(args[1]));
  if (index === null || fingerprintOf(index.definition) !== textOf(fingerprint)) {
    return (reply) => reply.bulkText("null");
  }
  const requests: ShardPart["requests"] = (plan) => {
    if (keys === null) return subcommand === "LIST" ? [plan.listing!.request] : plan.requests;
    const listed = keys.values()
      .map((key) => ({ id: index.read(() => index.documents.idOf(fromBase64(key))) }))
      .filter(({ id }) => id >= 0);
    return [{ ...plan.requests[0], listed }];
  };
  const part = { requests, bytesMax, mayReduce: keys === null };
  planAndRunQuery(c, index, PLANNERS[commandName(args)], args, { part });
}

function localDefinitions(
  c: CommandContext,
  database: number = c.session.database,
): DefinitionList {
  return c.services.searches.list(database).map((
    { name, definition, hasSkippedScan },
  ) => [name, definition, hasSkippedScan]);
}

function nodeArguments(c: CommandContext): Uint8Array[] {
  if (c.session.isNode !== true) fail("ERR FT._SHARD is only for the nodes of a cluster");
  return copyArguments(c).slice(2);
}
