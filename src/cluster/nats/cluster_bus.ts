// The messages between nodes over core NATS: heartbeats, slot tables, users and migration requests.
import type { Msg, NatsConnection, Subscription } from "@nats-io/transport-node";
import { decodeJson, encodeJson } from "../bigint_json.ts";
import type { CatalogUpdate } from "../migration/definitions.ts";
import {
  decodeMigrationRequest,
  encodeMigrationRequest,
  type MigrationRequest,
  type MigrationResponse,
} from "../migration/migration_messages.ts";
import type { SlotTableEntry } from "../migration/slot_table.ts";
import type { Heartbeat } from "../replication/membership.ts";
import type { SwitchRequest, SwitchResponse } from "../replication/switch_messages.ts";
import type { NatsErrorLog } from "./error_log.ts";
import type { PubSub } from "./message_transport.ts";
import { groupOfSubject, subjectOf } from "./subjects.ts";

/** The timeout of a request to another group's primary, after which it is repeated. */
const SLOT_ANSWER_MS = 5000;

export interface BusListener {
  onHeartbeat(heartbeat: Heartbeat, group: number): void;
  onSlotTable(group: number, entries: readonly SlotTableEntry[]): void;
  /** Returns the response, or null to send none, as when this node is not primary. */
  onRequest(request: MigrationRequest): Promise<MigrationResponse | null>;
  onSwitchRequest(request: SwitchRequest): Promise<SwitchResponse | null>;
  onUsersRequest(): CatalogUpdate | null;
}

export class ClusterBus implements PubSub {
  readonly #connection: NatsConnection;
  readonly #cluster: string;
  readonly #group: number;
  readonly #errors: NatsErrorLog;
  /** By group, the epoch of the primary that was heard last. */
  readonly #epochs = new Map<number, number>();
  readonly #requests = new Set<{ readonly group: number; abandon(result: null): void }>();
  #listener!: BusListener;
  #imports: Subscription | null = null;

  constructor(connection: NatsConnection, cluster: string, group: number, errors: NatsErrorLog) {
    this.#errors = errors;
    this.#connection = connection;
    this.#cluster = cluster;
    this.#group = group;
  }

  listen(listener: BusListener): void {
    const cluster = this.#cluster;
    this.#listener = listener;
    this.subscribe(subjectOf(cluster, "*", "beat"), (subject, bytes) => {
      const heartbeat = decodeJson<Heartbeat>(bytes);
      const group = groupOfSubject(subject);
      if (heartbeat.role === "primary") this.#notePrimary(group, heartbeat.last.epoch.number);
      listener.onHeartbeat(heartbeat, group);
    });
    this.subscribe(subjectOf(cluster, "*", "slots"), (subject, bytes) => {
      listener.onSlotTable(groupOfSubject(subject), decodeJson(bytes));
    });
    this.#onMessage(subjectOf(cluster, this.#group, "switch"), async (message) => {
      const response = await listener.onSwitchRequest(decodeJson(message.data));
      if (response !== null && !this.#connection.isClosed()) message.respond(encodeJson(response));
    });
    this.#onMessage(subjectOf(cluster, this.#group, "users"), (message) => {
      const users = listener.onUsersRequest();
      if (users !== null && !this.#connection.isClosed()) message.respond(encodeJson(users));
    });
    this.#onMessage(subjectOf(cluster, this.#group, "ask"), (message) => this.#answer(message));
  }

  /** Abandons the requests to a primary that has been replaced, since clients may wait for them. */
  #notePrimary(group: number, epoch: number): void {
    const isNew = epoch > (this.#epochs.get(group) ?? epoch);
    this.#epochs.set(group, epoch);
    if (!isNew) return;
    for (const request of this.#requests) if (request.group === group) request.abandon(null);
  }

  /** Subscribes to other groups' migration requests while this node is primary. */
  setPrimary(isPrimary: boolean): void {
    this.#imports?.unsubscribe();
    this.#imports = !isPrimary ? null : this.#onMessage(
      subjectOf(this.#cluster, this.#group, "import"),
      (message) => this.#answer(message),
    );
  }

  async #answer(message: Msg): Promise<void> {
    const response = await this.#listener.onRequest(decodeMigrationRequest(message.data));
    if (response !== null && !this.#connection.isClosed()) message.respond(encodeJson(response));
  }

  sendHeartbeat(heartbeat: Heartbeat): void {
    this.publish(subjectOf(this.#cluster, this.#group, "beat"), encodeJson(heartbeat));
  }

  announceSlots(entries: readonly SlotTableEntry[]): void {
    this.publish(subjectOf(this.#cluster, this.#group, "slots"), encodeJson(entries));
  }

  /** Sends a request to a group's primary. Null if it has none or a new one, or on a timeout. */
  request(group: number, request: MigrationRequest): Promise<MigrationResponse | null> {
    const { promise, resolve } = Promise.withResolvers<MigrationResponse | null>();
    const pending = { group, abandon: resolve };
    this.#requests.add(pending);
    void this.#request(group, request).then(resolve);
    return promise.finally(() => this.#requests.delete(pending));
  }

  async #request(group: number, request: MigrationRequest): Promise<MigrationResponse | null> {
    try {
      const { data } = await this.#connection.request(
        subjectOf(this.#cluster, group, request.type === "take" ? "ask" : "import"),
        encodeMigrationRequest(request),
        { timeout: SLOT_ANSWER_MS },
      );
      return decodeJson<MigrationResponse>(data);
    } catch (error) {
      this.#errors.report(`reach the primary of group ${group} for a migration`, error);
      return null;
    }
  }

  /** Asks a group's primary to hand over. Null on a timeout. */
  askToSwitch(
    group: number,
    request: SwitchRequest,
    timeout: number,
  ): Promise<SwitchResponse | null> {
    const subject = subjectOf(this.#cluster, group, "switch");
    return this.#connection.request(subject, encodeJson(request), { timeout })
      .then(({ data }) => decodeJson<SwitchResponse>(data), () => null);
  }

  /** Asks a group's primary for its changed users. Null on a timeout. */
  askForUsers(group: number): Promise<CatalogUpdate | null> {
    const subject = subjectOf(this.#cluster, group, "users");
    return this.#connection.request(subject, new Uint8Array(0), { timeout: SLOT_ANSWER_MS })
      .then(({ data }) => decodeJson<CatalogUpdate>(data), (error) => {
        this.#errors.report(`copy the users of group ${group}`, error);
        return null;
      });
  }

  publish(subject: string, bytes: Uint8Array): void {
    if (!this.#connection.isClosed()) this.#connection.publish(subject, bytes);
  }

  subscribe(pattern: string, onMessage: (subject: string, bytes: Uint8Array) => void): void {
    this.#onMessage(pattern, ({ subject, data }) => onMessage(subject, data));
  }

  #onMessage(pattern: string, onMessage: (message: Msg) => void): Subscription {
    return this.#connection.subscribe(pattern, {
      callback: (error, message) => {
        if (error === null) onMessage(message);
        else this.#errors.report(`subscribe to ${pattern}`, error);
      },
    });
  }
}
