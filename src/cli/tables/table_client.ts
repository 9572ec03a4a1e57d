// What the `mayfly table` commands ask a server about its tables.
import { runPaced, type WaitingWork } from "../../runtime/pacing.ts";
import { fileNameOf } from "../../table_format/file_format.ts";
import type { ByteSource } from "../../table_format/file_reading.ts";
import {
  type Manifest,
  parseManifest,
  type Version,
  type VersionState,
} from "../../table_format/manifest.ts";
import { TableError } from "../../table_format/table_error.ts";
import { manifestKey } from "../../table_format/table_keys.ts";
import { type ClientOptions, endpointOf } from "../client/client_options.ts";
import { type Endpoint, ErrorReply, type RawReply } from "../client/connection.ts";
import type { Words } from "../transfer/log_reader.ts";
import { TableTarget } from "../rows/table_target.ts";
import { RemoteFile } from "./remote_file.ts";

export interface ServerOptions extends ClientOptions {
  readonly db?: number;
}

export interface ColumnInfo {
  readonly name: string;
  readonly type: string;
  readonly nulls: number;
  readonly live: number;
}

export interface VersionInfo {
  readonly version: number;
  readonly age_seconds: number;
  readonly rows: number;
  readonly bytes: number;
  readonly pages: number;
  readonly bad_pages: number;
  readonly live_key: string | null;
  readonly key: readonly ColumnInfo[];
  readonly columns: readonly ColumnInfo[];
  readonly state: VersionState;
  readonly resident: number;
  readonly rewrite_pending: number;
  readonly is_update: number;
}

/** An item of the reply of TABLE.LIST FILES. */
export interface UnnamedFile {
  readonly table: string;
  readonly file: string;
  readonly bytes: number;
  readonly reason: string;
}

/** The reply of TABLE.INFO. */
export interface TableInfo {
  readonly name: string;
  readonly served: number | null;
  readonly max_age_seconds: number | null;
  readonly loading: number;
  readonly load_percent: number | null;
  readonly abandoned: number;
  readonly versions: readonly VersionInfo[];
  readonly keep: number;
  readonly load_phase: string | null;
  readonly load_idle_seconds: number | null;
  readonly disk_reads: number;
  readonly last_whole_load: number | null;
}

const decoder = new TextDecoder("utf-8", { ignoreBOM: true });

export class TableClient implements Disposable {
  constructor(readonly target: TableTarget) {}

  static async connect(options: ServerOptions): Promise<TableClient> {
    return new TableClient(await TableTarget.find(endpointOf(options), options.db ?? 0));
  }

  /** Sends a command that is safe to repeat to the primary of the table `name`. */
  async ask(name: string, command: Words, into?: Uint8Array): Promise<RawReply> {
    const { target } = this;
    const key = new TextEncoder().encode(name);
    try {
      return await target.retrying(() =>
        target.withLink(target.ownerOf(key), (link) => link.ask(command, into))
      );
    } catch (cause) {
      if (cause instanceof ErrorReply && cause.reason.startsWith("NOPERM") && name !== "") {
        throw new Error(`for the table '${name}', ${cause.message}`, { cause });
      }
      if (cause instanceof ErrorReply && cause.reason.startsWith("CROSSSLOT")) {
        throw new Error(
          "a cluster of several groups cannot switch these tables at once: switch one after the " +
            "other, and let readers pass the first table's version to the second",
          { cause },
        );
      }
      if (!(cause instanceof ErrorReply && cause.reason.startsWith("ERR "))) throw cause;
      const reason = cause.reason.startsWith("ERR unknown command")
        ? `${target.ownerOf(key).name} has no ${command[0]}: tables need a mayfly server`
        : cause.reason.slice("ERR ".length);
      throw new TableError(reason);
    }
  }

  async names(): Promise<string[]> {
    return (await this.ask("", ["TABLE.LIST"]) as Uint8Array[]).map((it) => decoder.decode(it));
  }

  /** Returns the files that no version names, on the server or on each primary. */
  async unnamedFiles(): Promise<UnnamedFile[]> {
    const { target } = this;
    const ask = (node: Endpoint): Promise<RawReply> =>
      target.withLink(node, (link) => link.ask(["TABLE.LIST", "FILES"]));
    const replies = await target.retrying(() => Promise.all(target.nodes.map(ask)));
    return (replies as RawReply[][][]).flat().map((pairs) => mapOf(pairs) as UnnamedFile);
  }

  async info(name: string): Promise<TableInfo> {
    return mapOf(await this.ask(name, ["TABLE.INFO", name]) as RawReply[]) as TableInfo;
  }

  async manifest(name: string): Promise<Manifest> {
    const bytes = await this.ask(name, ["GET", manifestKey(name)]);
    if (bytes === null) throw new Error(`no such table '${name}'`);
    return parseManifest(bytes as Uint8Array, name);
  }

  /** Returns the file of a kept version. */
  fileOf(name: string, { id, bytes }: Version): ByteSource {
    const fetch = (into: Uint8Array, offset: number): Promise<RawReply> =>
      this.ask(name, ["TABLE.LOAD", "READ", name, id, `${offset}`, `${into.length}`], into);
    return new RemoteFile(fileNameOf(name, id), bytes, fetch);
  }

  [Symbol.dispose](): void {
    this.target[Symbol.dispose]();
  }
}

/** Runs work that reads a `ByteSource` in a tool, which has no other clients to serve. */
export async function completed<Result>(work: WaitingWork<Result>): Promise<Result> {
  return (await runPaced(work, { sliceMs: Infinity, pause: () => Promise.resolve() }))!;
}

/** In RESP2, a map is an array of names and values. Each array within this reply holds maps. */
function mapOf(pairs: readonly RawReply[]): object {
  const valueOf = (reply: RawReply): unknown => {
    if (Array.isArray(reply)) return reply.map((map) => mapOf(map as RawReply[]));
    return reply instanceof Uint8Array ? decoder.decode(reply) : reply;
  };
  return Object.fromEntries(
    pairs.flatMap((name, i) => i % 2 === 0 ? [[valueOf(name), valueOf(pairs[i + 1])]] : []),
  );
}
