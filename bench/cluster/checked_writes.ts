// A closed loop of SETs that checks the text of every reply. The usual load generator only counts
// errors, and WAITAOF reports too few fsyncs in an ordinary reply.
import { runClosedLoop } from "../../src/cli/client/closed_loop.ts";
import { ReplyScanner } from "../../src/cli/client/reply_scanner.ts";
import { openConnections } from "../peers/load/load_connection.ts";
import { LOAD_DEFAULTS, type LoadSpec } from "../peers/load/load_generator.ts";
import { keyPicker, RequestWriter } from "../peers/load/requests.ts";
import { LatencyHistogram } from "../peers/report/statistics.ts";
import { KEYS, type Variant, WARM_SECONDS } from "./level_table.ts";

/** WAITAOF waits forever if the replicas have died. */
const OVERTIME_MS_MAX: number = 30_000;
const decoder: TextDecoder = new TextDecoder();

export interface WriteTarget extends Pick<Variant, "name" | "opening"> {
  readonly port: number;
  /** The requests that follow each SET, in the same write. */
  readonly waits?: readonly string[];
  /** Matches the replies to one SET and its waits. */
  readonly expected: RegExp;
}

export interface WriteResult {
  readonly perSecond: number;
  /** NaN if no SET was acknowledged in time. */
  readonly latencyMsP50: number;
  readonly latencyMsP99: number;
}

/** Keeps the text of the replies that it counts. */
class RecordingScanner extends ReplyScanner {
  text: string = "";

  override feed(bytes: Uint8Array): number {
    this.text += decoder.decode(bytes);
    return super.feed(bytes);
  }
}

/** Each client sends one SET at a time. Throws on an unexpected or missing reply. */
export async function measureWrites(
  target: WriteTarget,
  clients: number,
  seconds: number,
): Promise<WriteResult> {
  const { waits = [] } = target;
  const spec: LoadSpec = {
    ...LOAD_DEFAULTS,
    ...target,
    mode: "closed",
    protocol: "resp",
    connections: clients,
    keyCount: KEYS,
    closing: waits.join(""),
  };
  const connections = (await openConnections(spec))
    .map((connection) => ({ ...connection, scanner: new RecordingScanner("resp", -1) }));
  const histogram = new LatencyHistogram();
  const recordFromMs = performance.now() + WARM_SECONDS * 1000;
  const endMs = recordFromMs + seconds * 1000;
  const overdue = Promise.withResolvers<never>();
  const timer = setTimeout(() => {
    overdue.reject(new Error(`Cannot measure ${target.name}: no reply in time`));
  }, seconds * 1000 + OVERTIME_MS_MAX);
  try {
    const loop = runClosedLoop(connections, (index) => {
      const { scanner } = connections[index];
      const nextRequest = setEncoder(spec, index + 1);
      return {
        replyCount: 1 + waits.length,
        next: (nowMs) => nowMs < endMs ? nextRequest() : null,
        onReplies: (sentAtMs, nowMs) => {
          if (!target.expected.test(scanner.text)) {
            const received = JSON.stringify(scanner.text);
            throw new Error(`Cannot measure ${target.name}: received ${received}`);
          }
          scanner.text = "";
          // The last WAITAOF takes up to a second, because no later write prompts the replicas.
          if (nowMs < recordFromMs || nowMs >= endMs) return;
          histogram.record((nowMs - sentAtMs) * 1000, 1);
        },
      };
    });
    await Promise.race([loop, overdue.promise]);
    return {
      perSecond: histogram.total / seconds,
      latencyMsP50: histogram.percentileUs(0.5) / 1000,
      latencyMsP99: histogram.percentileUs(0.99) / 1000,
    };
  } finally {
    clearTimeout(timer);
    for (const { socket } of connections) socket.close();
  }
}

/** Returns a function that encodes a SET of a random key and its waits, in one buffer. */
function setEncoder(spec: LoadSpec, seed: number): () => Uint8Array {
  const writer = new RequestWriter(spec.protocol, spec.keyBytes, spec.valueBytes);
  const nextKey = keyPicker(seed, spec.keyCount);
  const closing = new TextEncoder().encode(spec.closing ?? "");
  const buffer = new Uint8Array(writer.requestBytesMax + closing.length);
  return () => {
    const end = writer.writeSet(buffer, 0, nextKey());
    buffer.set(closing, end);
    return buffer.subarray(0, end + closing.length);
  };
}
