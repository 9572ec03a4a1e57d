# Stores attention KV blocks under a hash of all tokens up to their end, and finds a prompt's cached prefix.
# `r` is a redis-py client.
from array import array
from hashlib import sha256
from itertools import takewhile


def block_keys(model, tokens, size=256):
    digest = sha256()
    for end in range(size, len(tokens) + 1, size):
        digest.update(array("I", tokens[end - size:end]).tobytes())
        yield f"kv:{model}:{digest.hexdigest()}"


def store_blocks(r, model, tokens, blocks):
    for key, block in zip(block_keys(model, tokens), blocks):
        r.set(key, block, nx=True)


def cached_prefix(r, model, tokens):
    keys = list(block_keys(model, tokens))
    return list(takewhile(lambda block: block is not None, r.mget(keys))) if keys else []
