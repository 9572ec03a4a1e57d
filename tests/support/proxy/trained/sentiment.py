"""DistilBERT's trained weights for SST-2, run in NumPy so that the servers need no PyTorch."""
from functools import cache
from pathlib import Path

import numpy as np
from huggingface_hub import hf_hub_download
from safetensors.numpy import load_file

from command_line import SENTIMENT_MODEL, TEXTS

LAYERS = 6
HEADS = 12


def token_batches():
    """Returns a batch of one row for each text. All words are in the vocabulary."""
    words = Path(hf_hub_download(SENTIMENT_MODEL, "vocab.txt")).read_text("utf-8").split("\n")
    return [np.array([[words.index(word) for word in f"[CLS] {text} [SEP]".split()]]) for text in TEXTS]


def described(logits):
    return [["NEGATIVE", "POSITIVE"][logits.argmax()], logits.tolist()]


def predict(batch):
    return np.array([logits_of(tokens) for tokens in batch], dtype=np.float32)


@cache
def weights():
    tensors = load_file(hf_hub_download(SENTIMENT_MODEL, "model.safetensors"))
    return {name.removeprefix("distilbert."): tensor for name, tensor in tensors.items()}


def linear(name, x):
    return x @ weights()[f"{name}.weight"].T + weights()[f"{name}.bias"]


def normalized(name, x):
    x = (x - x.mean(-1, keepdims=True)) / x.std(-1, keepdims=True)
    return x * weights()[f"{name}.weight"] + weights()[f"{name}.bias"]


def attention(name, x):
    query, key, value = (linear(f"{name}.{part}_lin", x).reshape(len(x), HEADS, -1).swapaxes(0, 1) for part in "qkv")
    scores = query @ key.swapaxes(1, 2) / key.shape[-1] ** 0.5
    shares = np.exp(scores - scores.max(-1, keepdims=True))
    mixed = shares / shares.sum(-1, keepdims=True) @ value
    return linear(f"{name}.out_lin", mixed.swapaxes(0, 1).reshape(x.shape))


def gelu(x):
    return x / 2 * (1 + np.tanh((2 / np.pi) ** 0.5 * (x + 0.044715 * x * x * x)))


def logits_of(tokens):
    positions = weights()["embeddings.position_embeddings.weight"][: len(tokens)]
    x = normalized("embeddings.LayerNorm", weights()["embeddings.word_embeddings.weight"][tokens] + positions)
    for index in range(LAYERS):
        layer = f"transformer.layer.{index}"
        x = normalized(f"{layer}.sa_layer_norm", x + attention(f"{layer}.attention", x))
        hidden = gelu(linear(f"{layer}.ffn.lin1", x))
        x = normalized(f"{layer}.output_layer_norm", x + linear(f"{layer}.ffn.lin2", hidden))
    return linear("classifier", np.maximum(0, linear("pre_classifier", x[0])))
