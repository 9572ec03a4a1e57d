// The strings of a table of release 0.12.0, which a cluster has spread over its groups. Each function rejects
// with a `TableError`.
import { freeMessage } from "../../bytes/mapped_bytes.ts";
import { ReplyCursor } from "../../bytes/reply_cursor.ts";
import { slotOf } from "../../bytes/slots.ts";
import { ConsistencyChoice } from "../../commands/cluster/consistency_choice.ts";
import type { ScratchFile, Services } from "../../commands/services.ts";
import { argumentsOf, askOwners, nextString } from "../../commands/tables/owner_requests.ts";
import { isLeading } from "../../process/shared_cluster_state.ts";
import { CONSISTENCY_STRONG, type Session } from "../../session.ts";
import type { Version } from "../../table_format/manifest.ts";
import type { PageStrings } from "../../table_format/string_version.ts";
import { TableError } from "../../table_format/table_error.ts";
import { InternalClient } from "../../server/loader_client.ts";
import type { TableHost } from "../table_host.ts";

/** The replies of one round, which no reservation covers. */
const ROUND_BYTES = 2 ** 22;
const ROUND_KEYS_MAX = 2048;
const MINUS = 45;

export class SpreadStrings implements Disposable {
  readonly #client: { readonly services: Services; readonly session: Session };
  readonly #files = new DisposableStack();

  /** `database` is its number as clients see it. */
  constructor({ engine, fail }: TableHost, database: number) {
    const { session } = new InternalClient(engine, fail);
    // Pages must not be deleted for a manifest that a failover could take back.
    session.select(database).consistency = new ConsistencyChoice(CONSISTENCY_STRONG);
    this.#client = { services: engine.services, session };
  }

  /** Whether all slots have a primary, so that no request waits for a group that is still starting. */
  static areReachable({ cluster }: Services): boolean {
    return cluster === null || !cluster.slots.hasUnknownSlots &&
        cluster.slots.owners.values().every((group) => cluster.membersOf(group).some(isLeading));
  }

  /** Runs a command on all groups. This one comes last, so that its state says that all have run it. */
  async askEach(...command: readonly string[]): Promise<void> {
    const { services: { cluster, shardGroups }, session } = this.#client;
    const { owners, ownGroup } = cluster!.slots;
    owners.delete(ownGroup);
    for (const group of [...owners, ownGroup]) {
      const reply = await shardGroups!.ask(session, group, argumentsOf(...command), false);
      if (reply[0] === MINUS) throw TableError.of(new ReplyCursor(reply, 1).text());
    }
  }

  /** Resolves to a committed string, or null. */
  async get(key: string): Promise<Uint8Array | null> {
    const [{ reply }] = await this.#ask("GET", [key]);
    return nextString(new ReplyCursor(reply));
  }

  /** Copies a version's pages into a temporary file, and resolves to their reader. */
  async gather(prefix: string, { pageCount, bytes }: Version): Promise<PageStrings> {
    const file = await this.#createFile();
    const offsets = new Float64Array(pageCount).fill(-1);
    const lengths = new Uint32Array(pageCount);
    const roundKeys = Math.min(
      ROUND_KEYS_MAX,
      Math.ceil(ROUND_BYTES * pageCount / Math.max(1, bytes)),
    );
    let end = 0;
    for (let first = 0; first < pageCount; first += roundKeys) {
      const keys = keysOf(prefix, first, Math.min(first + roundKeys, pageCount));
      for (const { reply, indexes } of await this.#ask("MGET", keys)) {
        const cursor = new ReplyCursor(reply);
        cursor.skipLine();
        for (const index of indexes) {
          const page = nextString(cursor);
          if (page === null) continue;
          asTableError(() => file.write(page, end));
          offsets[first + index] = end;
          lengths[first + index] = page.length;
          end += page.length;
        }
        freeMessage(reply);
      }
    }
    return (number) => {
      if (offsets[number] < 0) return null;
      const page = new Uint8Array(lengths[number]);
      asTableError(() => file.read(page, offsets[number]));
      return page;
    };
  }

  async deletePages(prefix: string, pageCount: number): Promise<void> {
    for (let first = 0; first < pageCount; first += ROUND_KEYS_MAX) {
      await this.#ask("DEL", keysOf(prefix, first, Math.min(first + ROUND_KEYS_MAX, pageCount)));
    }
  }

  /** Deletes the temporary files. */
  [Symbol.dispose](): void {
    this.#files.dispose();
  }

  async #createFile(): Promise<ScratchFile> {
    const open = await this.#client.services.prepareScratchFile!();
    return this.#files.adopt(asTableError(open), (file) => file.close());
  }

  #ask(command: string, keys: readonly string[]): ReturnType<typeof askOwners> {
    const [name, ...words] = argumentsOf(command, ...keys);
    const slots = words.map((word) => slotOf(word));
    return askOwners(this.#client, slots, (indexes) => [name, ...indexes.map((i) => words[i])]);
  }
}

function keysOf(prefix: string, first: number, end: number): string[] {
  return Array.from({ length: end - first }, (_, i) => prefix + (first + i));
}

function asTableError<Result>(useFile: () => Result): Result {
  try {
    return useFile();
  } catch (error) {
    throw new TableError((error as Error).message);
  }
}
