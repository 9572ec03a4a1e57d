// The ReplyWriter for replies that are not sent. They are written normally and then dropped.
import { type ChunkPool, ReplyBuffer } from "./reply_buffer.ts";
import { RespWriter } from "./resp_writer.ts";
import type { DroppingWriter } from "./reply_writer.ts";

export class SilentWriter extends RespWriter implements DroppingWriter {
  constructor(pool: ChunkPool) {
    super(new ReplyBuffer(pool));
  }

  /** Discards the output, but keeps the errors so that they are counted. */
  drop(): void {
    const { out } = this;
    if (out.segments.length === 0) out.position = 0;
    else {
      for (const { chunk, source } of out.takeSegments()) {
        if (chunk !== null) out.pool.release(chunk);
        else source.release();
      }
    }
  }
}
