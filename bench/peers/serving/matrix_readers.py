# The ways to read a float32 matrix. Each function returns a reader, which takes the rows' keys.
from collections.abc import Callable, Sequence
from itertools import chain

import numpy
import pyarrow
from redis import Redis

Cells = list[bytes | None]
Reader = Callable[[list[bytes]], numpy.ndarray]

# numpy converts fewer values faster, and Arrow more.
NUMPY_CELLS_MAX = 500
FEAST_INT64_TAG = 0x20


def bulk(word: bytes) -> bytes:
    return b"$%d\r\n%b\r\n" % (len(word), word)


def send_encoded(client: Redis, commands: list[bytes]) -> list[Cells]:
    """Sends commands that are already RESP, and returns their replies."""
    connection = client.connection
    connection.send_packed_command([b"".join(commands)], check_health=False)
    return [connection.read_response() for _ in commands]


def text_numbers(rows: list[Cells]) -> numpy.ndarray:
    cells = list(chain.from_iterable(rows))
    if len(cells) <= NUMPY_CELLS_MAX:
        return numpy.array(cells, "f4").reshape(len(rows), -1)
    numbers = pyarrow.array(cells, pyarrow.binary()).cast("float32")
    return numbers.to_numpy(zero_copy_only=False).reshape(len(rows), -1)


def feast_numbers(rows: list[Cells]) -> numpy.ndarray:
    """Decodes Feast's Float32 and non-negative Int64 values in numpy, without protobuf.

    A value is a tag byte, followed by four bytes of a float or by a varint.
    """
    cells = pyarrow.array(list(chain.from_iterable(rows)), pyarrow.binary())
    _, offset_buffer, data_buffer = cells.buffers()
    offsets = numpy.frombuffer(offset_buffer, "i4")[: len(cells) + 1]
    # The padding lets the last value be read as either type.
    data = numpy.frombuffer(data_buffer.to_pybytes() + bytes(10), "u1")
    starts = offsets[:-1]
    lengths = numpy.diff(offsets)
    numbers = numpy.ndarray(len(data) - 4, "<f4", data, offset=1, strides=(1,))[starts]
    indexes = numpy.flatnonzero(data[starts] == FEAST_INT64_TAG)
    integer_starts = starts[indexes]
    integer_lengths = lengths[indexes]
    integers = numpy.zeros(len(indexes), "i8")
    for at in range(1, integer_lengths.max(initial=0)):
        bits = (data[integer_starts + at] & 0x7F).astype("i8") * (at < integer_lengths)
        integers |= bits << 7 * (at - 1)
    numbers[indexes] = integers
    numbers[lengths == 0] = numpy.nan
    return numbers.reshape(len(rows), -1)


def by_pipeline(client: Redis, fields: Sequence[bytes]) -> Reader:
    def read(keys: list[bytes]) -> numpy.ndarray:
        if len(keys) == 1:
            return text_numbers([client.hmget(keys[0], fields)])
        pipeline = client.pipeline(transaction=False)
        for key in keys:
            pipeline.hmget(key, fields)
        return text_numbers(pipeline.execute())

    return read


def by_hand(
    client: Redis, fields: Sequence[bytes], decode: Callable[[list[Cells]], numpy.ndarray]
) -> Reader:
    """Encodes the field names once, and bypasses redis-py's pipeline."""
    prefix = b"*%d\r\n" % (len(fields) + 2) + bulk(b"HMGET")
    suffix = b"".join(map(bulk, fields))
    return lambda keys: decode(send_encoded(client, [prefix + bulk(key) + suffix for key in keys]))


def by_packed_rows(client: Redis, width: int) -> Reader:
    """Reads rows that are stored as strings of float32."""
    missing = numpy.full(width, numpy.nan, "<f4").tobytes()

    def read(keys: list[bytes]) -> numpy.ndarray:
        data = b"".join([row or missing for row in client.mget(keys)])
        return numpy.frombuffer(data, "<f4").reshape(len(keys), -1)

    return read


def by_hmatrix(client: Redis, fields: Sequence[bytes], encoding: str) -> Reader:
    options = ["FP32", encoding, "FIELDS", len(fields), *fields]

    def read(keys: list[bytes]) -> numpy.ndarray:
        data, statuses = client.execute_command("HMATRIX", len(keys), *keys, *options)
        if max(statuses) >= 2:
            raise ValueError("Cannot read a row: it has another type")
        return numpy.frombuffer(data, "<f4").reshape(len(keys), -1)

    return read
