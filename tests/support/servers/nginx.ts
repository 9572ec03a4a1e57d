// A real nginx in a single process, with its files in a temporary folder.
import { until } from "../polling.ts";
import { ShellProcess } from "./shell_process.ts";

/** Starts nginx with `recipe` in its `http` block, and waits until it listens. */
export async function startNginx(folder: string, recipe: string): Promise<ShellProcess> {
  const paths = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"]
    .map((name) => `${name}_temp_path ${folder};`);
  const main = "daemon off; master_process off; pid nginx.pid; events {}";
  const http = `http { access_log off; ${paths.join(" ")} ${recipe} }`;
  Deno.writeTextFileSync(`${folder}/nginx.conf`, `${main} ${http}`);
  const nginx = new ShellProcess('exec nginx -e stderr -p "$FOLDER" -c nginx.conf', {
    FOLDER: folder,
  });
  await until(
    () => `nginx listens: ${nginx.output}`,
    () => Deno.readDirSync(folder).some(({ name }) => name === "nginx.pid"),
  );
  return nginx;
}
