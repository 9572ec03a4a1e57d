// A running server as the source of an import.
import { CommandBatch } from "./command_batch.ts";
import { addPayload } from "./import_commands.ts";
import type { FunctionLibraries, ImportSource, StoreBatch } from "./import_source.ts";
import { functionsOf, type ServerSource } from "./server_source.ts";

export class LiveSource implements ImportSource {
  /** Always 0, because a server never returns expired keys. */
  readonly expired = 0;
  readonly part = NaN;
  readonly #sources: readonly ServerSource[];
  readonly #replaces: boolean;

  /** `sources` has one server, or each primary of a cluster. */
  constructor(sources: readonly ServerSource[], replaces: boolean) {
    this.#sources = sources;
    this.#replaces = replaces;
  }

  close(): void {
    for (const source of this.#sources) source.close();
  }

  definitions(): Promise<FunctionLibraries> {
    return functionsOf(this.#sources);
  }

  async transfer(store: StoreBatch): Promise<void> {
    for (const source of this.#sources) await this.#transfer(source, store);
  }

  async #transfer(source: ServerSource, store: StoreBatch): Promise<void> {
    const reader = await source.reader(), batch = new CommandBatch();
    const flush = async (database: number) => {
      if (batch.count > 0) await store(batch, database);
      batch.clear();
    };
    for (;;) {
      const database = await reader.find();
      if (database === null) return;
      await reader.read((key, payload, expiresAtMs) => {
        addPayload(batch, key, payload, expiresAtMs, this.#replaces);
        if (batch.isFull) return flush(database);
      });
      await flush(database);
    }
  }
}
