// `deno task bench:recipes`: the savings of the recipes in docs/inference.md compared with the
// usual approaches, in Python with redis-py.
import { fileURLToPath } from "node:url";
import { pythonWith } from "../../tests/support/needs.ts";
import { startServer } from "../../tests/support/servers/server.ts";
import { describeMachine } from "../peers/report/machine.ts";

const python = pythonWith("redis");
if (python === null) {
  console.error("Cannot run the recipes: python3 has no module redis");
  Deno.exit(1);
}
console.log(describeMachine());
await using server = await startServer({ workers: 1 });
const script = fileURLToPath(new URL("recipes.py", import.meta.url));
const { code } = await new Deno.Command(python, {
  args: [script, String(server.port), String(server.pid)],
  stdout: "inherit",
  stderr: "inherit",
}).output();
Deno.exitCode = code;
