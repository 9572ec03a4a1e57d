// The proxy's lines in the server log: notices that appear once per process, and `--proxy-log`.
import { crc32 } from "node:zlib";
import { memoized } from "../../bytes/memoized.ts";
import type { LogFields, Logger } from "../../process/logger.ts";
import { explanationOf } from "../../telemetry/proxy_reasons.ts";

/** Reasons that need no remedy. */
const EXPECTED_REASONS: readonly string[] = [
  "new",
  "live",
  "check",
  "audit",
  "request",
  "path",
  "unstored",
];
const checksumOf = memoized((text: string): number => crc32(text) || 1);

export class ProxyLog {
  readonly #logger: Pick<Logger, "info" | "warning">;
  /**
   * The checksums of what any worker has logged. Reasons with a name have a list of their own,
   * because clients can invent any number of them.
   */
  readonly #lists: Readonly<Record<"warnings" | "reasons" | "named", Uint32Array>>;

  constructor(logger: Pick<Logger, "info" | "warning">, memory: SharedArrayBuffer) {
    const all = new Uint32Array(memory), length = all.length / 3;
    const list = (index: number) => all.subarray(index * length, (index + 1) * length);
    this.#logger = logger;
    this.#lists = { warnings: list(0), reasons: list(1), named: list(2) };
  }

  inform(text: string): void {
    this.#logger.info(text);
  }

  warn(text: string): void {
    this.#logger.warning(text);
  }

  warnOnce(text: string): void {
    if (isFirst(this.#lists.warnings, text)) this.warn(text);
  }

  explainOnce(reason: string): void {
    const list = this.#lists[reason.includes(" ") ? "named" : "reasons"];
    if (EXPECTED_REASONS.includes(reason) || !isFirst(list, reason)) return;
    const { cause, remedy } = explanationOf(reason);
    this.#logger.info(`the proxy missed because ${cause}; ${remedy}`);
  }

  request(fields: LogFields): void {
    this.#logger.info("proxy request", fields);
  }
}

/** Adds a text to a shared list. Returns false if it is there already, or the list is full. */
function isFirst(list: Uint32Array, text: string): boolean {
  const checksum = checksumOf(text);
  for (let i = 0; i < list.length; i++) {
    const found = list[i] || Atomics.compareExchange(list, i, 0, checksum);
    if (found === 0 || found === checksum) return found === 0;
  }
  return false;
}
