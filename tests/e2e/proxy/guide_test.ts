// suite: long
// The worked examples of the proxy's guide, against real servers and a mock of the hosted providers.
import { dirname, join } from "node:path";
import {
  findProgram,
  needs,
  needsAll,
  needsPlatform,
  needsUnix,
  pythonWith,
} from "../../support/needs.ts";
import { GuideReader } from "../../support/proxy/guide_reader.ts";
import { MockModel } from "../../support/proxy/mock_model.ts";
import { Ollama } from "../../support/proxy/real/model_servers.ts";
import { tinyModel } from "../../support/proxy/real/tiny_model.ts";

const SHELL = needsAll(needsUnix("a POSIX shell"), needs("curl"));
const PYTHON = pythonWith("openai");
const OPENAI = needsAll(
  SHELL,
  needsPlatform(PYTHON !== null, "the Python module openai (see .ci/run)"),
);

Deno.test("the guide caches a hosted provider", OPENAI, async () => {
  await using provider = await MockModel.start();
  provider.wordsOf = ({ number }) => [`Answer ${number}`];
  await using reader = new GuideReader({ python: PYTHON!, upstream: provider.url });
  await reader.follow("Hosted providers");
});

Deno.test("the guide caches Ollama", needsAll(SHELL, needs("ollama")), async () => {
  await using ollama = new Ollama();
  await ollama.start();
  await ollama.create("nomic-embed-text", { kind: "embed" });
  await using reader = new GuideReader({ upstream: ollama.url });
  await reader.follow("Ollama");
});

Deno.test("the guide caches llama.cpp", needsAll(OPENAI, needs("llama-server")), async () => {
  await using reader = new GuideReader({ python: PYTHON! });
  Deno.writeFileSync(join(reader.folder, "chat.gguf"), tinyModel({ kind: "chat" }));
  await reader.follow("llama.cpp or vLLM");
});

Deno.test("the guide caches and redeploys MLflow", needsAll(SHELL, needs("mlflow")), async () => {
  const python = join(dirname(findProgram("mlflow")!), "python3");
  await using reader = new GuideReader({ python });
  await reader.follow("A scikit-learn model under MLflow");
  await reader.follow("Deploying a new model");
});
