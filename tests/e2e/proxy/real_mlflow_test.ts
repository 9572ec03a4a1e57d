// suite: long
// The model proxy in front of a real MLflow, with the flags of the manual.
import assert from "node:assert/strict";
import { needs } from "../../support/needs.ts";
import { ProxyClient, proxyFlags } from "../../support/proxy/proxy_client.ts";
import { Mlflow } from "../../support/proxy/real/model_servers.ts";
import { assertReplayed } from "../../support/proxy/real/repeated_request.ts";
import { startServer } from "../../support/servers/server.ts";
import { assertSwapRetires } from "../../support/proxy/real/model_swap.ts";

const PATH = "/invocations";
const FORMS: readonly ((rows: number[][]) => object)[] = [
  (data) => ({ dataframe_split: { index: [...data.keys()], columns: ["a", "b"], data } }),
  (data) => ({ dataframe_split: { data } }),
  (rows) => ({ dataframe_records: rows.map(([a, b]) => ({ a, b })) }),
  (instances) => ({ instances }),
  (inputs) => ({ inputs }),
];

Deno.test("the manual's line for MLflow caches each form of request", needs("mlflow"), async () => {
  const manual = Deno.readTextFileSync(
    new URL("../../../docs/reference/proxy.md", import.meta.url),
  );
  const [, ...line] = /(--proxy-cache-rows) '(\/invocations .*)' (\S+) (\S+)/.exec(manual)!;
  await using mlflow = new Mlflow();
  await mlflow.start();
  await using server = await startServer({
    workers: 2,
    flags: [...proxyFlags(mlflow.url), ...line],
  });
  const proxy = await ProxyClient.of(server);
  for (const form of FORMS) {
    await assertReplayed(proxy, PATH, form([[0, 0], [1, 2]]));
    const { cache, text } = await proxy.post(PATH, form([[3, 4], [0, 0], [5, 6], [1, 2]]));
    assert.deepEqual(
      [cache, JSON.parse(text)],
      ["fwd=partial; stored", {
        predictions: [7, 0, 11, 3],
      }],
    );
  }
  await assertReplayed(proxy, PATH, "a,b\n1,2\n", { "content-type": "text/csv" });

  const job = { path: PATH, request: (i: number) => ({ inputs: [[i, 9]] }), field: "predictions" };
  await assertSwapRetires(proxy, job, async () => {
    await mlflow.start(2);
    await proxy.command("MODELVERSION", "2");
  });
});
