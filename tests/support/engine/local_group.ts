// One of two shard groups in this thread, whose requests to the groups a test can intercept.
import { SLOTS } from "../../../src/bytes/slots.ts";
import { plain } from "../clients/reply_parser.ts";
import { EngineClient } from "./engine_client.ts";
import { EnginePath } from "./engine_path.ts";
import { connectNode, createBoard, isOfFirst, type LocalPubSub } from "./node_pair.ts";

const encoder = new TextEncoder(), decoder = new TextDecoder();

/** Receives a command for another group, and returns its reply. Both are text. */
type Interceptor = (line: string, send: () => Promise<string>, group: number) => Promise<string>;

export class LocalGroup {
  readonly path: EnginePath;
  readonly client: EngineClient;

  constructor(readonly number: number, pubSub: LocalPubSub) {
    this.path = new EnginePath(null, ["--cluster-forward", "yes"], {
      cluster: createBoard(number),
      hasIndexMemory: true,
    });
    this.client = new EngineClient(this.path.engine);
    connectNode(this.path, number, pubSub);
  }

  async ask(line: string): Promise<unknown> {
    return plain(await this.client.command(...line.split(" ")));
  }

  /** Sets this node's view of who owns the upper half of the slots. */
  setUpperOwner(owner: number): void {
    const owners = Uint16Array.from({ length: SLOTS }, (_, slot) => isOfFirst(slot) ? 1 : owner);
    this.path.engine.services.cluster!.slots.setOwners(this.number, owners);
  }

  /** Tells this node that the second group has taken all slots. */
  retireFirstGroup(): void {
    const cluster = this.path.engine.services.cluster!, facts = cluster.facts!;
    const [first, second] = facts.groups;
    cluster.slots.setOwners(this.number, new Uint16Array(SLOTS).fill(2));
    cluster.setFacts({
      ...facts,
      groups: [{ ...first, slots: [] }, { ...second, slots: [[0, SLOTS - 1]] }],
    });
  }

  intercept(interceptor: Interceptor): void {
    const { forwarder } = this.path.link!, ask = forwarder.ask.bind(forwarder);
    forwarder.ask = async (session, group, args, isRead) => {
      const line = args.map((arg) => decoder.decode(arg)).join(" ");
      const send = async () => decoder.decode(await ask(session, group, args, isRead));
      return encoder.encode(await interceptor(line, send, group));
    };
  }
}
