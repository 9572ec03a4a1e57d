// Unsubscribes clients from shard channels whose slots have moved, as Redis does, so that they
// subscribe on the new owner.
import { slotOf } from "../../bytes/slots.ts";
import { joinBytes } from "../../bytes/piecewise_bytes.ts";
import { type Messages, SHARD_CHANNEL } from "../../pubsub/messages.ts";
import { HELD, type SlotRoutes } from "../../process/slot_routes.ts";
import type { Session, Sessions } from "../../session.ts";

const encoder = new TextEncoder();

export class MovedChannels {
  readonly #slots: SlotRoutes;
  readonly #messages: Messages;
  readonly #sessions: Sessions;
  #version = 0;

  constructor(slots: SlotRoutes, messages: Messages, sessions: Sessions) {
    this.#slots = slots;
    this.#messages = messages;
    this.#sessions = sessions;
  }

  /** Call it periodically. It costs nothing while no slot moves. */
  poll(): void {
    const slots = this.#slots, { version } = slots;
    if (version === this.#version) return;
    this.#version = version;
    for (const session of this.#sessions.values()) {
      if (!session.subscriptions?.shardChannelCount) continue;
      for (const channel of this.#messages.namesOf(session, SHARD_CHANNEL)) {
        const owner = slots.ownerOf(slotOf(channel));
        if (owner !== slots.ownGroup && owner !== HELD) this.#unsubscribe(session, channel);
      }
    }
  }

  #unsubscribe(session: Session, channel: Uint8Array): void {
    this.#messages.unsubscribe(session, SHARD_CHANNEL, channel);
    // A JSON client has no such message, so it must reconnect.
    if (session.speaksJson) return session.kill();
    const head = `${session.protocolVersion === 3 ? ">" : "*"}3\r\n$12\r\nsunsubscribe\r\n`;
    const left = session.subscriptions?.shardChannelCount ?? 0;
    session.push(
      joinBytes([
        encoder.encode(`${head}$${channel.length}\r\n`),
        channel,
        encoder.encode(`\r\n:${left}\r\n`),
      ]),
      Infinity,
    );
  }
}
