// Compiles the Java programs of tests/e2e/clients/java against their libraries.
import { delimiter } from "node:path";
import { fileURLToPath } from "node:url";
import { build } from "./typed_clients.ts";

const SOURCES = fileURLToPath(import.meta.resolve("../../e2e/clients/java"));
/** Checks the versions of Java and Maven, and lists the libraries' files. */
const GOALS = ["enforcer:enforce", "dependency:build-classpath"];
/** Java's optimizing compiler costs a short program more than it saves. */
const QUICK_JIT = "-XX:TieredStopAtLevel=1";

/** Compiles a class into `folder`, and returns the command that runs it. */
export async function buildJava(folder: string, name: string): Promise<string[]> {
  await build(SOURCES, "mvn", "-q", "-B", ...GOALS, `-Dmdep.outputFile=${folder}/jars`);
  const path = folder + delimiter + Deno.readTextFileSync(`${folder}/jars`);
  const flags = [`-J${QUICK_JIT}`, "-cp", path, "-sourcepath", ".", "-d", folder];
  await build(SOURCES, "javac", ...flags, `${name}.java`);
  return ["java", QUICK_JIT, "-cp", path, name];
}
