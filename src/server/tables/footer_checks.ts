// Checks the footers of the reported tables' files: when a file appears, and then every minute.
import { checkedFooter } from "../../commands/tables/version_check.ts";
import { reportBadPage } from "../../commands/tables/scrub_results.ts";
import { fileNameOf } from "../../tables/file_format.ts";
import type { Version } from "../../tables/manifest.ts";
import { TableError } from "../../tables/table_error.ts";
import { runLockFree } from "./background_work.ts";
import type { TableHost } from "./table_host.ts";

const INTERVAL_MS = 60_000;

export interface CheckedFile {
  readonly name: string;
  readonly version: Version;
}

interface Check {
  readonly isDamaged: boolean;
  readonly dueAtMs: number;
}

export class FooterChecks {
  readonly #host: TableHost;
  /** By the file's name. */
  readonly #checks = new Map<string, Check>();
  #isRunning: boolean = false;

  constructor(host: TableHost) {
    this.#host = host;
    host.folder.onDeleted((fileName) => this.#checks.delete(fileName));
  }

  /** Returns undefined if the file has not been checked yet. */
  isDamaged(fileName: string): boolean | undefined {
    return this.#checks.get(fileName)?.isDamaged;
  }

  /** Forgets all other files, and checks those that are due. One check runs at a time. */
  async run(files: readonly CheckedFile[]): Promise<void> {
    if (this.#isRunning) return;
    const { clock } = this.#host.engine;
    const byName = new Map(files.map((file) => [fileNameOf(file.name, file.version.id), file]));
    for (const fileName of this.#checks.keys()) {
      if (!byName.has(fileName)) this.#checks.delete(fileName);
    }
    this.#isRunning = true;
    for (const [fileName, file] of byName) {
      if (
        this.#host.awaits(fileName) || clock.nowMs() < (this.#checks.get(fileName)?.dueAtMs ?? 0)
      ) continue;
      const isDamaged = await this.#check(fileName, file);
      this.#checks.set(fileName, { isDamaged, dueAtMs: clock.nowMs() + INTERVAL_MS });
    }
    this.#isRunning = false;
  }

  /** Resolves to whether the file is damaged. */
  async #check(fileName: string, { name, version }: CheckedFile): Promise<boolean> {
    const { engine, folder, files } = this.#host;
    const { services } = engine;
    await services.yieldToClients();
    try {
      if (services.cluster !== null) await files.check(fileName);
      await runLockFree(engine, checkedFooter(folder, name, version, true));
      return false;
    } catch (error) {
      TableError.from(error);
      // A cluster's node then downloads the file again, which ends the report.
      if (services.cluster === null) return true;
      if (files.has(fileName)) reportBadPage(services, fileName);
      return false;
    }
  }
}
