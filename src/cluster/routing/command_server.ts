// Answers the requests that other nodes send to this one: commands, batches, and those of the proxy and
// the tables' manager.
import { freeMessage } from "../../bytes/mapped_bytes.ts";
import { joinBytes } from "../../bytes/piecewise_bytes.ts";
import { answerPeer, isPeerRequest } from "../../commands/tables/peer_requests.ts";
import type { Engine } from "../../engine/engine.ts";
import { NODE_DELIVERY_MS } from "../../limits.ts";
import { NODE_TOPIC, type NodeInboxes } from "../../process/node_inboxes.ts";
import type { AnswerGate } from "../../server/command_runner.ts";
import { isEntryRequest } from "../../server/entries/entry_messages.ts";
import { decodeBatch, encodeBatchReply, NO_EPOCH } from "../command_batch.ts";
import { decodeCommand, type NodeCommand, returnAddressOf } from "../node_command.ts";
import { BatchRunner } from "./batch_runner.ts";
import { EntryServer } from "./entry_server.ts";

export class CommandServer {
  readonly #engine: Engine;
  readonly #inboxes: NodeInboxes;
  readonly #batches: BatchRunner;
  readonly #entries: EntryServer;
  /** The commands whose replies have not reached the cluster thread yet. */
  readonly #unanswered = new Set<Promise<void>>();

  constructor(
    engine: Engine,
    inboxes: NodeInboxes,
    gate: AnswerGate | null,
    fail: (error: unknown) => void,
  ) {
    this.#engine = engine;
    this.#inboxes = inboxes;
    this.#batches = new BatchRunner(engine, gate, fail);
    this.#entries = new EntryServer(engine, gate, fail);
    inboxes.reader.listen(NODE_TOPIC.command, (bytes, start, end) => {
      this.#receive(bytes.slice(start, end));
    });
  }

  /** Resolves once the running commands are answered. A stopping node refuses further ones. */
  async stop(): Promise<void> {
    this.#batches.cancelWaits();
    await Promise.all(this.#unanswered);
  }

  #receive(request: Uint8Array): void {
    const command = decodeCommand(request);
    if (isEntryRequest(command.args)) {
      void this.#entries.answer(command.args, command.level)
        .then((reply) => this.#answer(request, [reply]));
      return;
    }
    if (isPeerRequest(command.args)) {
      void answerPeer(this.#engine.services, command.args)
        .then((reply) => this.#answer(request, [reply]));
      return;
    }
    const answered = this.#run(command).then((parts) => {
      const sent = this.#answer(request, parts);
      parts.forEach(freeMessage);
      return sent;
    });
    this.#unanswered.add(answered);
    void answered.then(() => this.#unanswered.delete(answered));
  }

  #answer(request: Uint8Array, parts: readonly Uint8Array[]): Promise<void> {
    const { cluster } = this.#inboxes;
    const answer = joinBytes([returnAddressOf(request), ...parts]);
    return this.#inboxes.send(cluster, NODE_TOPIC.answer, answer, NODE_DELIVERY_MS)
      .then(() => freeMessage(answer));
  }

  /** Returns the parts of the reply. */
  async #run(command: NodeCommand): Promise<Uint8Array[]> {
    const batch = decodeBatch(command.args);
    const epoch = this.#epoch;
    const { replies, refusal } = await this.#batches.run(
      command,
      batch ?? { commands: [command], replyBytesMax: 0 },
    );
    if (replies.length === 0) return [refusal!];
    if (batch === null) return replies;
    return encodeBatchReply({ epoch: epoch === this.#epoch ? epoch : NO_EPOCH, replies });
  }

  get #epoch(): number {
    return this.#engine.services.cluster!.facts?.epoch ?? NO_EPOCH;
  }
}
