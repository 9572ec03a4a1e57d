// Runs the build's smoke check on any command that starts a server. The workflows run it on every
// platform:
//
//   deno run -A tests/release/smoke_check.ts                     checks `deno task serve`
//   deno run -A tests/release/smoke_check.ts dist/mayfly serve   checks any other command
//
// The server inherits the environment, so MAYFLY_PORT, MAYFLY_HTTP_PORT and MAYFLY_DATA_DIR apply.

import { checkServer } from "../../tools/build/smoke_check.ts";
import { freePort } from "../support/servers/free_port.ts";

const [program, ...args] = Deno.args.length > 0 ? Deno.args : [Deno.execPath(), "task", "serve"];
await checkServer({
  program,
  args,
  env: {},
  port: Number(Deno.env.get("MAYFLY_PORT") ?? 6379),
  httpPort: Number(Deno.env.get("MAYFLY_HTTP_PORT") ?? 7171),
  proxyPort: freePort(),
});
