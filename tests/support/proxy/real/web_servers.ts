// Real web servers that close kept connections without notice. Each answers a POST with 200.
import { pythonWith } from "../../needs.ts";
import { ModelServer } from "./model_servers.ts";

const APPLICATIONS = `
async def asgi(scope, receive, send):
    body = (await receive())["body"]
    await send({"type": "http.response.start", "status": 200, "headers": [(b"content-length", b"2")]})
    await send({"type": "http.response.body", "body": b"ok"})
    if body.endswith(b"0"):
        raise RuntimeError("a background task has failed")

def wsgi(environ, start_response):
    environ["wsgi.input"].read()
    start_response("200 OK", [("content-length", "2")])
    return [b"ok"]
`;

export class WebServer extends ModelServer {
  /** Closes the connection after it has answered a body that ends with 0. */
  uvicorn(): Promise<void> {
    return this.#python("uvicorn", `--host 127.0.0.1 --port ${this.port} --lifespan off app:asgi`);
  }

  /** Replaces its worker after every hundred requests. */
  gunicorn(): Promise<void> {
    return this.#python(
      "gunicorn",
      `-b 127.0.0.1:${this.port} --threads 2 --max-requests 100 app:wsgi`,
    );
  }

  /** Closes its idle connections on SIGHUP. */
  nginx(): Promise<void> {
    const paths = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"]
      .map((name) => `${name}_temp_path ${this.folder};`);
    const server = `server { listen 127.0.0.1:${this.port}; return 200 ok; }`;
    const http = `http { access_log off; ${paths.join(" ")} ${server} }`;
    Deno.writeTextFileSync(
      `${this.folder}/nginx.conf`,
      `daemon off; pid nginx.pid; events {} ${http}`,
    );
    return this.launch(["nginx", "-e", "stderr", "-p", this.folder, "-c", "nginx.conf"], "/");
  }

  #python(name: string, flags: string): Promise<void> {
    Deno.writeTextFileSync(`${this.folder}/app.py`, APPLICATIONS);
    return this.launch([pythonWith(name)!, "-m", name, ...flags.split(" ")], "/");
  }
}
