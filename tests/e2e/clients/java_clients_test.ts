// suite: long
// Jedis and Lettuce, against three workers.
import { buildJava } from "../../support/clients/java_programs.ts";
import { checkLibraries } from "../../support/clients/typed_clients.ts";
import { needs, needsAll } from "../../support/needs.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";

const PROGRAMS = needsAll(needs("javac"), needs("mvn"), needs("nats-server"));

Deno.test("Java's clients work unchanged", PROGRAMS, async (test) => {
  using folder = new DataDirectory();
  await checkLibraries(test, await buildJava(folder.path, "Checks"), ["Jedis", "Lettuce"]);
});
