// Connects a worker to the other nodes. Loaded only in a cluster.
import { splitLengthPrefixed } from "../../bytes/length_prefixed.ts";
import { renewSessions } from "../../commands/connection/user_answers.ts";
import { askManager } from "../../commands/tables/manager_requests.ts";
import type { Config } from "../../config/config.ts";
import type { Engine } from "../../engine/engine.ts";
import { NODE_DELIVERY_MS } from "../../limits.ts";
import type { Messages } from "../../pubsub/messages.ts";
import type { SharedClusterState } from "../../process/shared_cluster_state.ts";
import {
  NODE_TOPIC,
  NodeInboxes,
  type TableMove,
  type TableMoveAnswer,
} from "../../process/node_inboxes.ts";
import type { Sessions } from "../../session.ts";
import type { AnswerGate } from "../../server/command_runner.ts";
import { decodeJson, encodeJson } from "../bigint_json.ts";
import { CommandServer } from "./command_server.ts";
import { Forwarder } from "./forwarder.ts";
import { MessageRelay } from "./message_relay.ts";
import { MovedChannels } from "./moved_channels.ts";
import { MovedSlotInvalidator } from "./moved_slot_invalidator.ts";
import { NodeRequests } from "./node_requests.ts";
import { SentinelEvents } from "./sentinel_events.ts";
import { SlotRouter } from "./slot_router.ts";

/**
 * How often a worker announces its current time to the cluster thread. Replicas do not expire keys
 * beyond the announced time.
 */
const CLOCK_ANNOUNCE_MS = 100;

export interface LinkOptions {
  readonly memories: readonly SharedArrayBuffer[];
  readonly workerIndex: number;
  readonly cluster: SharedClusterState;
  readonly config: Config;
  readonly messages: Messages;
  readonly sessions: Sessions;
  /** Resolves after the worker's ready sockets have been served. */
  yieldToEventLoop(): Promise<void>;
}

export class NodeLink {
  readonly router: SlotRouter;
  readonly relay: MessageRelay;
  readonly forwarder: Forwarder;
  readonly #inboxes: NodeInboxes;
  readonly #messages: Messages;
  readonly #slots: SharedClusterState["slots"];
  readonly #channels: MovedChannels;
  /** Invalidates the client-side caches of all workers' clients. Null except on worker 0. */
  readonly #invalidator: MovedSlotInvalidator | null;
  readonly #sentinel: SentinelEvents;
  readonly #cluster: SharedClusterState;
  readonly #announceClock: (nowMs: number) => void;
  #server: CommandServer | null = null;

  constructor(
    { memories, workerIndex, cluster, config, messages, sessions, yieldToEventLoop }: LinkOptions,
  ) {
    this.#inboxes = new NodeInboxes(memories, workerIndex, async () => {
      // Backpressure: messages from other nodes also wait for slow subscribers.
      if (messages.isFull) await messages.sent();
      await yieldToEventLoop();
    });
    this.#messages = messages;
    this.#slots = cluster.slots;
    const requests = new NodeRequests(this.#inboxes, workerIndex);
    const forwarder = this.forwarder = new Forwarder(requests, cluster, config);
    this.router = new SlotRouter(cluster, workerIndex, sessions, forwarder, config);
    this.relay = new MessageRelay(this.#inboxes, messages);
    this.#channels = new MovedChannels(cluster.slots, messages, sessions);
    this.#invalidator = workerIndex === 0
      ? new MovedSlotInvalidator(cluster.slots, messages.tracking)
      : null;
    this.#sentinel = new SentinelEvents(cluster, config, messages);
    this.#cluster = cluster;
    this.#announceClock = (nowMs) =>
      cluster.slots.announceClock(workerIndex, config.workerCount, nowMs);
  }

  /** Invalidates client-side caches for keys that the replication log has changed. */
  #invalidateKeys(bytes: Uint8Array, start: number, end: number): void {
    const { tracking } = this.#messages;
    if (start === end) tracking.replaced();
    for (const key of splitLengthPrefixed(bytes, start, end)) tracking.changedElsewhere(key);
  }

  /** Starts serving other nodes. */
  serve(engine: Engine, gate: AnswerGate | null, fail: (error: unknown) => void): void {
    this.#server = new CommandServer(engine, this.#inboxes, gate, fail);
    this.#inboxes.reader.listen(NODE_TOPIC.changedKey, (bytes, start, end) => {
      if (start === end) engine.waits.wakeAll();
      else engine.waits.wake(bytes.slice(start + 1, end), bytes[start]!);
    });
    this.#inboxes.reader.listen(NODE_TOPIC.changedCopies, (bytes, start, end) => {
      this.#invalidateKeys(bytes, start, end);
    });
    this.#inboxes.reader.listen(NODE_TOPIC.room, (bytes, start, end) => {
      engine.makeRoom(new Float64Array(bytes.slice(start, end).buffer)[0]!);
    });
    this.#inboxes.reader.listen(NODE_TOPIC.usersChanged, (bytes, start) => {
      renewSessions(engine.services, -1);
      if (bytes[start] === 1) {
        for (const session of engine.services.sessions.values()) session.kill();
      }
    });
    this.#inboxes.reader.listen(NODE_TOPIC.tableMove, (bytes, start, end) => {
      void this.#offerTables(engine, decodeJson(bytes.slice(start, end)));
    });
    void this.#inboxes.reader.run();
    void this.#followCluster(engine);
  }

  async #offerTables({ services }: Engine, { number, slots, group }: TableMove): Promise<void> {
    const inboxes = this.#inboxes;
    const isReady = await askManager(services, "offerSlots", slots, group).catch(() => false);
    const answer: TableMoveAnswer = { number, isReady };
    await inboxes.send(inboxes.cluster, NODE_TOPIC.tableMove, encodeJson(answer), NODE_DELIVERY_MS);
  }

  /** Resolves once the commands of other nodes have their replies. */
  async stop(): Promise<void> {
    await this.#server?.stop();
  }

  /** Ends waits as soon as a slot moves or the node's role changes. */
  async #followCluster(engine: Engine): Promise<void> {
    for (let passed = 0;;) {
      const { version } = this.#slots, { barriers } = this.#cluster;
      engine.followCluster();
      this.#sentinel.poll();
      if (barriers !== passed) {
        // Replies that the last commit has released are sent first.
        await engine.services.yieldToClients();
        this.#cluster.passBarriers(barriers - passed);
        passed = barriers;
      }
      await this.#slots.changed(version, Infinity);
    }
  }

  /** Call between commands, with the store's clock. Returns the delay until the next call. */
  tick(nowMs: number): number {
    this.#announceClock(nowMs);
    this.#sentinel.poll();
    this.#channels.poll();
    this.#invalidator?.poll();
    return CLOCK_ANNOUNCE_MS;
  }
}
