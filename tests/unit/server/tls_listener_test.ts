// The mutual TLS listener: TCP keepalive and certificate checks.
import assert from "node:assert/strict";
import type { TlsPem } from "../../../src/server/tls/tls_files.ts";
import { listenTls } from "../../../src/server/tls/tls_listener.ts";
import { makeCertificates } from "../../support/servers/certificates.ts";
import { freePort } from "../../support/servers/free_port.ts";
import { needs, needsAll, needsLinux } from "../../support/needs.ts";
import { socketTimer } from "../../support/servers/socket_timer.ts";

Deno.test({
  name: "listenTls() enables TCP keepalive with the given time for clients with a certificate",
  ...needsAll(needsLinux("/proc"), needs("openssl")),
  async fn() {
    const folder = await Deno.makeTempDir({ prefix: "mayfly-tls-" });
    try {
      await makeCertificates(folder);
      const [ca, cert, key] = ["ca", "cert", "key"]
        .map((name) => Deno.readTextFileSync(`${folder}/${name}.pem`));
      const port = freePort(), texts = { ca, cert, key };
      const listener = await listenTls("127.0.0.1", port, texts, "yes", () => 200);
      const [client, served] = await Promise.all([
        Deno.connectTls({ hostname: "127.0.0.1", port, caCerts: [ca], cert, key }),
        listener.accept(),
      ]);
      await served.write(Uint8Array.of(1));
      assert.equal(await client.read(new Uint8Array(8)), 1);
      // What is sent is confirmed first, and that has a timer of its own.
      let timer = socketTimer(port, client.localAddr.port);
      for (let i = 0; i < 500 && !timer.isKeepalive; i++) {
        await new Promise((resolve) => setTimeout(resolve, 10));
        timer = socketTimer(port, client.localAddr.port);
      }
      assert.ok(timer.isKeepalive && timer.secondsLeft > 140 && timer.secondsLeft <= 200);
      client.close();
      served.close();
      listener.close();
    } finally {
      await Deno.remove(folder, { recursive: true });
    }
  },
});

Deno.test({
  name:
    "listenTls() rejects a key of another certificate, whether or not clients need certificates",
  ...needs("openssl"),
  async fn() {
    const folder = await Deno.makeTempDir({ prefix: "mayfly-tls-" });
    try {
      await makeCertificates(folder);
      const [ca, cert, key, otherKey] = ["ca.pem", "cert.pem", "key.pem", "ca.key"]
        .map((name) => Deno.readTextFileSync(`${folder}/${name}`));
      const listen = async (changed: Partial<TlsPem>, asks: "yes" | "optional" | "no") =>
        (await listenTls("127.0.0.1", 0, { ca, cert, key, ...changed }, asks, () => 0)).close();
      await assert.rejects(listen({ key: otherKey }, "no"));
      await assert.rejects(listen({ key: otherKey }, "yes"), /does not match the key/);
      await assert.rejects(listen({ key: otherKey }, "optional"), /does not match the key/);
      await assert.rejects(listen({ ca: key }, "yes"), /cannot parse --tls-ca-cert-file/);
      await listen({ cert: key + cert + ca, key: cert + key }, "yes");
    } finally {
      await Deno.remove(folder, { recursive: true });
    }
  },
});
