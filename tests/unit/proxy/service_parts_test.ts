// The connections between the parts of a worker's proxy.
import assert from "node:assert/strict";
import { NO_BYTES } from "../../../src/proxy/messages/body_source.ts";
import { createParts } from "../../../src/proxy/service_parts.ts";
import { EnginePath } from "../../support/engine/engine_path.ts";
import { OK, RawServer, Recording, sized } from "../../support/proxy/raw_upstream.ts";

Deno.test("many answers are read in short pieces only while memory is contended", async () => {
  using server = await new RawServer().listen();
  const { engine } = new EnginePath(null, ["--proxy", server.url]);
  const fail = (error: unknown): never => assert.fail(String(error));
  const { budget, callClient } = createParts({
    engine,
    metrics: engine.metrics,
    gate: null,
    turns: { isDue: false, wait: () => Promise.resolve() },
    logger: { info() {}, warning: fail },
    logError: fail,
    hasFiles: () => true,
    fail,
  }, () => false);
  using cleanup = new DisposableStack();
  cleanup.defer(() => callClient.stop());
  const calls = Array.from({ length: 100 }, (_, i): Recording => {
    const sink = new Recording();
    callClient.send({ method: "GET", url: `${server.url}/${i}`, headers: [] }, NO_BYTES, sink);
    return sink;
  });
  const longestPiece = async (index: number): Promise<number> => {
    const { peer } = await server.next(`GET /${index} `);
    await peer.write(OK + sized("x".repeat(500_000)));
    await calls[index].result;
    return Math.max(...calls[index].pieces.map(({ length }) => length));
  };
  assert.ok(await longestPiece(0) > 8192);
  budget.output.add(budget.output.bytesMax);
  cleanup.defer(() => budget.output.add(-budget.output.bytesMax));
  assert.equal(await longestPiece(1), 8192);
});
