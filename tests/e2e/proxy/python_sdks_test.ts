// suite: long
// Python's model SDKs through the proxy.
import assert from "node:assert/strict";
import { fileURLToPath } from "node:url";
import { needsPlatform, pythonWith } from "../../support/needs.ts";
import { startProxy } from "../../support/proxy/proxy_client.ts";
import { requestsComputed } from "./sdks_setup.ts";

const PYTHON = pythonWith("litellm");
const LITELLM = needsPlatform(PYTHON !== null, "the Python module litellm (see .ci/run)");

Deno.test(
  "Python's openai and LiteLLM make one model call for equal requests",
  LITELLM,
  async () => {
    await using setup = await startProxy();
    setup.model.delayMs = 200;
    const script = fileURLToPath(new URL("sdks.py", import.meta.url));
    const { code, stdout, stderr } = await new Deno.Command(PYTHON!, {
      args: ["-B", script, `${setup.proxy.url}/v1`],
    }).output();
    const output = new TextDecoder().decode(stdout) + new TextDecoder().decode(stderr);
    assert.ok(code === 0 && output.includes("all passed\n"), output);
    assert.equal(requestsComputed(setup.model), 5);
  },
);
