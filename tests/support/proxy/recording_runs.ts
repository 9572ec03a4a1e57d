// A simulated model and a folder of recordings, with servers that record into it or replay it.
import assert from "node:assert/strict";
import type { Recordings } from "../../../src/config/proxy_settings.ts";
import { startServer } from "../servers/server.ts";
import { MockModel } from "./mock_model.ts";
import { ProxyClient, proxyFlags } from "./proxy_client.ts";

export class RecordingRuns implements AsyncDisposable {
  readonly root: string = Deno.makeTempDirSync({ prefix: "mayfly-recordings-" });
  readonly dir: string = `${this.root}/my tests/recordings`;

  private constructor(readonly model: MockModel) {}

  static async start(): Promise<RecordingRuns> {
    return new RecordingRuns(await MockModel.start());
  }

  /** Runs a suite on a new server with two workers, and stops that. */
  async run<Result>(
    mode: Recordings["mode"],
    suite: (proxy: ProxyClient) => Promise<Result>,
    { flags = [] as string[], exitCode = 0, upstream = this.model.url } = {},
  ): Promise<{ result: Result; log: string }> {
    const { callCount } = this.model;
    await using server = await startServer({
      workers: 2,
      flags: [...proxyFlags(upstream), `--proxy-${mode}`, this.dir, ...flags],
      outputCharsMax: 2 ** 24,
    });
    const result = await suite(await ProxyClient.of(server));
    assert.equal(await server.stop(), exitCode, server.output().stderr);
    if (mode === "replay") assert.equal(this.model.callCount, callCount);
    return { result, log: server.output().stderr };
  }

  paths(): string[] {
    return [...Deno.readDirSync(this.dir)].map(({ name }) => `${this.dir}/${name}`).sort();
  }

  /** Returns the paths of the files that contain a text. */
  pathsWith(text: string): string[] {
    return this.paths().filter((path) => Deno.readTextFileSync(path).includes(text));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.model[Symbol.asyncDispose]();
    Deno.removeSync(this.root, { recursive: true });
  }
}
