// suite: long
// go-redis and rueidis, against three workers.
import { fileURLToPath } from "node:url";
import { build, checkLibraries } from "../../support/clients/typed_clients.ts";
import { needs, needsAll } from "../../support/needs.ts";

const SOURCES = fileURLToPath(import.meta.resolve("./go"));
const PROGRAMS = needsAll(needs("go"), needs("nats-server"));

Deno.test("Go's clients work unchanged", PROGRAMS, async (test) => {
  const folder = Deno.makeTempDirSync();
  using _ = { [Symbol.dispose]: () => Deno.removeSync(folder, { recursive: true }) };
  const program = `${folder}/clients`;
  await build(SOURCES, "go", "build", "-buildvcs=false", "-o", program);
  await checkLibraries(test, [program], ["go-redis", "rueidis"]);
});
