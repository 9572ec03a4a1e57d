// suite: long
// Jedis and Lettuce, against three workers.
import { delimiter } from "node:path";
import { fileURLToPath } from "node:url";
import { build, checkLibraries } from "../../support/clients/typed_clients.ts";
import { needs, needsAll } from "../../support/needs.ts";

const SOURCES = fileURLToPath(import.meta.resolve("./java"));
const PROGRAMS = needsAll(needs("javac"), needs("mvn"), needs("nats-server"));
/** Checks the versions of Java and Maven, and lists the libraries' files. */
const GOALS = ["enforcer:enforce", "dependency:build-classpath"];
/** Java's optimizing compiler costs a short program more than it saves. */
const QUICK_JIT = "-XX:TieredStopAtLevel=1";

Deno.test("Java's clients work unchanged", PROGRAMS, async (test) => {
  const folder = Deno.makeTempDirSync();
  using _ = { [Symbol.dispose]: () => Deno.removeSync(folder, { recursive: true }) };
  await build(SOURCES, "mvn", "-q", "-B", ...GOALS, `-Dmdep.outputFile=${folder}/jars`);
  const path = folder + delimiter + Deno.readTextFileSync(`${folder}/jars`);
  await build(
    SOURCES,
    "javac",
    `-J${QUICK_JIT}`,
    "-cp",
    path,
    "-sourcepath",
    ".",
    "-d",
    folder,
    "Checks.java",
  );
  await checkLibraries(test, ["java", QUICK_JIT, "-cp", path, "Checks"], ["Jedis", "Lettuce"]);
});
