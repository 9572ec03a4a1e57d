// A Llama model of one layer with random weights, so that real servers run without a download.
//
// A chat answer has one word of each of five stages, and then ends. The first dimensions of a token's
// embedding select the next stage, and the layer leaves them unchanged. The other dimensions choose
// the word, which therefore depends on the prompt and on the seed.
import { createHash } from "node:crypto";
import { ggufFile, type Tensor } from "./gguf_file.ts";

export interface TinyModel {
  readonly kind: "chat" | "embed";
  /** Selects the weights. 1 by default. */
  readonly seed?: number;
  /** Whether a chat answer continues until its token limit. */
  readonly isEndless?: boolean;
}

interface Token {
  readonly text: string;
  readonly type: number;
  /** A token without a stage is never generated. */
  readonly stage?: number;
}

/** The length of the vectors. */
export const WIDTH = 64;
const HEADS = 4, END_STAGE = 5;
const TYPE = { normal: 1, unknown: 2, control: 3, byte: 6 };

const times = <Each>(length: number, create: (i: number) => Each): Each[] =>
  Array.from({ length }, (_, i) => create(i));

const TOKENS: readonly Token[] = [
  { text: "<unk>", type: TYPE.unknown },
  { text: "<s>", type: TYPE.control },
  { text: "</s>", type: TYPE.control, stage: END_STAGE },
  ...times(
    256,
    (i) => ({ text: `<0x${Uint8Array.of(i).toHex().toUpperCase()}>`, type: TYPE.byte }),
  ),
  ...times(100, (i) => ({ text: `\u2581word${i}`, type: TYPE.normal, stage: i % END_STAGE })),
];

/** Returns the model's GGUF file. */
export function tinyModel(model: TinyModel): Uint8Array {
  const template = "{% for each in messages %}{{ each.content }}\n{% endfor %}";
  return ggufFile({
    "general.architecture": "llama",
    "general.file_type": 0,
    "llama.block_count": 1,
    "llama.context_length": model.kind === "chat" ? 4096 : 256,
    "llama.embedding_length": WIDTH,
    "llama.feed_forward_length": WIDTH,
    "llama.attention.head_count": HEADS,
    "llama.attention.head_count_kv": HEADS,
    "llama.attention.layer_norm_rms_epsilon": 1e-5,
    "llama.rope.dimension_count": WIDTH / HEADS,
    "llama.vocab_size": TOKENS.length,
    "tokenizer.ggml.model": "llama",
    "tokenizer.ggml.tokens": TOKENS.map(({ text }) => text),
    "tokenizer.ggml.token_type": Int32Array.from(TOKENS, ({ type }) => type),
    "tokenizer.ggml.scores": new Float32Array(TOKENS.length),
    "tokenizer.ggml.bos_token_id": 1,
    "tokenizer.ggml.eos_token_id": 2,
    ...model.kind === "chat"
      ? { "tokenizer.chat_template": template }
      : { "llama.pooling_type": 1 },
  }, weights(model));
}

function weights({ kind, seed = 1, isEndless }: TinyModel): Record<string, Tensor> {
  const stageCount = kind === "chat" ? END_STAGE + 1 : 0;
  let rowCount = 0;
  const randomRow = (scale: number) => {
    const bytes = createHash("sha512").update(`${seed} ${rowCount++}`).digest();
    return Float32Array.from(bytes, (byte) => (byte / 127.5 - 1) * scale);
  };
  const stageRow = (scale: number, stage: number | undefined, weight: number) =>
    randomRow(scale).map((value, i) => i >= stageCount ? value : i === stage ? weight : 0);
  const matrix = (scale: number, zeroRows = 0) =>
    times(WIDTH, (i) => randomRow(i < zeroRows ? 0 : scale));
  const nextStage = ({ stage = -1 }: Token) => (stage + 1) % (END_STAGE + (isEndless ? 0 : 1));
  const ones = [new Float32Array(WIDTH).fill(1)];
  return {
    "token_embd.weight": TOKENS.map((token) => stageRow(1.5, nextStage(token), 8)),
    "blk.0.attn_norm.weight": ones,
    "blk.0.attn_q.weight": matrix(0.4),
    "blk.0.attn_k.weight": matrix(0.4),
    "blk.0.attn_v.weight": matrix(0.2),
    "blk.0.attn_output.weight": matrix(0.6, stageCount),
    "blk.0.ffn_norm.weight": ones,
    "blk.0.ffn_gate.weight": matrix(0.2),
    "blk.0.ffn_up.weight": matrix(0.2),
    "blk.0.ffn_down.weight": matrix(0.2, stageCount),
    "output_norm.weight": ones,
    "output.weight": TOKENS.map(({ stage }) => stageRow(0.3, stage, 30)),
  };
}
