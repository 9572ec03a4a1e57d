// A test module that holds the tests of the files in its arguments. They share one isolate, because
// loading and optimizing the server's code takes longer than most files' tests.
import { pathToFileURL } from "node:url";

for (const path of Deno.args) await import(pathToFileURL(path).href);
