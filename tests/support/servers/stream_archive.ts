// Saves the contents of all JetStream streams in a file, and restores them with their sequences.
//
// A NATS server's own files would be tied to its version.
import { gunzipSync, gzipSync } from "node:zlib";
import { jetstreamManager, type StreamConfig } from "@nats-io/jetstream";
import { connect } from "@nats-io/transport-node";

interface ArchivedStream {
  readonly config: Partial<StreamConfig> & Pick<StreamConfig, "name" | "subjects">;
  /** By sequence, from 1. Null for a message that was deleted. */
  readonly messages: readonly ({ subject: string; data: string } | null)[];
}

export async function readStreams(url: string): Promise<ArchivedStream[]> {
  const connection = await connect({ servers: new URL(url).host }), archive: ArchivedStream[] = [];
  const { streams } = await jetstreamManager(connection);
  for await (const { config, state } of streams.list()) {
    const { name, subjects, description, storage, retention, discard, max_bytes } = config;
    const messages = [];
    for (let seq = 1; seq <= state.last_seq; seq++) {
      const message = await streams.getMessage(name, { seq });
      messages.push(message && { subject: message.subject, data: message.data.toBase64() });
    }
    const kept = { name, subjects, storage, retention, discard, max_bytes };
    archive.push({ config: { ...kept, ...description ? { description } : {} }, messages });
  }
  await connection.close();
  return archive;
}

export async function saveStreams(url: string, path: string): Promise<void> {
  await Deno.writeFile(path, gzipSync(JSON.stringify(await readStreams(url))), { createNew: true });
}

export async function restoreStreams(url: string, path: string): Promise<void> {
  const archive: ArchivedStream[] = JSON.parse(gunzipSync(await Deno.readFile(path)).toString());
  const connection = await connect({ servers: new URL(url).host });
  const { streams } = await jetstreamManager(connection);
  for (const { config, messages } of archive) {
    await streams.add(config);
    for (const [index, message] of messages.entries()) {
      const subject = message?.subject ?? config.subjects[0].replace(">", "deleted");
      await connection.request(subject, Uint8Array.fromBase64(message?.data ?? ""), {
        timeout: 20_000,
      });
      if (message === null) await streams.deleteMessage(config.name, index + 1, false);
    }
  }
  await connection.close();
}
