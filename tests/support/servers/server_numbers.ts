// Reads a running server's INFO and STATS.

import assert from "node:assert/strict";
import { plain, type RespClient } from "../clients/resp_client.ts";
import { until } from "../polling.ts";

/** The fields of INFO, by name. */
export class ServerInfo {
  readonly #values: ReadonlyMap<string, string>;

  constructor(text: string) {
    const lines = text.split("\r\n").filter((line) => line.includes(":") && !line.startsWith("#"));
    this.#values = new Map(lines.map((line) => {
      const colon = line.indexOf(":");
      return [line.slice(0, colon), line.slice(colon + 1)];
    }));
  }

  /** Throws if the field is missing, so that a test cannot compare against nothing. */
  text(name: string): string {
    const value = this.#values.get(name);
    assert.notEqual(value, undefined, `INFO has no line ${name}`);
    return value!;
  }

  /** `name:value` of each line. */
  lines(): string[] {
    return [...this.#values].map(([name, value]) => `${name}:${value}`);
  }

  number(name: string): number {
    const value = Number(this.text(name));
    assert.ok(Number.isFinite(value), `INFO's ${name} is not a number: ${this.text(name)}`);
    return value;
  }
}

/** INFO of the server behind `client`, all sections. */
export async function readInfo(client: RespClient): Promise<ServerInfo> {
  return new ServerInfo(plain(await client.command("INFO")) as string);
}

/** One number of INFO. */
export async function infoNumber(client: RespClient, name: string): Promise<number> {
  return (await readInfo(client)).number(name);
}

/** STATS, parsed. */
export async function readStats(client: RespClient): Promise<Record<string, unknown>> {
  return JSON.parse(plain(await client.command("STATS")) as string);
}

/**
 * Waits until a numeric INFO field is `expected`, for resources that are released asynchronously.
 */
export async function untilInfo(
  client: RespClient,
  name: string,
  expected: number,
  timeoutMs?: number,
): Promise<void> {
  await until(
    `INFO's ${name} is ${expected}`,
    () => infoNumber(client, name),
    (value) => value === expected,
    timeoutMs,
  );
}
