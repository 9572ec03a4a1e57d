// A client that floods a server, and a measure of how far it overtakes other clients.
import assert from "node:assert/strict";
import { connect, encodeCommand, plain, type RespClient } from "./resp_client.ts";

const PROBE_COUNT = 16;
const PIECE_BYTES = 2 ** 20;

/**
 * Sends `requests` and reads `replyBytes` of replies without a pause. At even intervals, another
 * client asks the server how many bytes of the flood it has transferred. Returns by how much each
 * answer exceeds the bytes that the flooding client had transferred when the question was sent.
 *
 * One thread sends the flood and the questions, so delaying it cannot raise the result.
 */
export async function overtakingBytes(
  port: number,
  requests: Uint8Array,
  replyBytes: number,
): Promise<number[]> {
  using stack = new DisposableStack();
  const flooder = stack.use(await Deno.connect({ hostname: "127.0.0.1", port }));
  const probes: RespClient[] = [];
  while (probes.length < PROBE_COUNT) probes.push(stack.use(await connect(port)));
  for (const probe of probes) await probe.command("PING");

  const question = encodeCommand(["CLIENT", "LIST", "ADDR", `127.0.0.1:${flooder.localAddr.port}`]);
  const intervalBytes = (requests.length + replyBytes) / PROBE_COUNT, askedAtBytes: number[] = [];
  let bytes = 0, askedCount = 0;
  const transfer = async (lengthBytes: number, move: (at: number) => Promise<number | null>) => {
    for (let at = 0; at < lengthBytes;) {
      const count = await move(at) ?? assert.fail(`${lengthBytes - at} bytes are missing`);
      at += count;
      bytes += count;
      while (bytes > askedCount * intervalBytes) {
        const index = askedCount++;
        await probes[index].send(question);
        askedAtBytes[index] = bytes;
      }
    }
  };
  const buffer = new Uint8Array(PIECE_BYTES);
  await Promise.all([
    transfer(requests.length, (at) => flooder.write(requests.subarray(at, at + PIECE_BYTES))),
    transfer(replyBytes, () => flooder.read(buffer)),
  ]);
  return await Promise.all(probes.map(async (probe, index) => {
    const line = String(plain(await probe.reply()));
    const [, read, written] = /tot-net-in=(\d+) tot-net-out=(\d+)/.exec(line) ?? assert.fail(line);
    return Number(read) + Number(written) - askedAtBytes[index];
  }));
}
