# How a client loads and reads a table: as mayfly's versioned table, or as one packed string per row in Redis.
import socket
import subprocess

import numpy
import pyarrow
import pyarrow.parquet
from redis import Redis

BATCH_ROWS = 1000
CITY_BYTES = 12
NULLABLE = ("f1", "clicks", "city")
MIXED_FIELDS = {f"f{i}": "<f4" for i in range(10)} | {
    "clicks": "<i4",
    "item": "<i8",
    "is_new": "?",
    "seen_at": "<M8[us]",
    "city": f"S{CITY_BYTES}",
}
MIXED_ROW = numpy.dtype([*MIXED_FIELDS.items(), *((f"{name} is null", "?") for name in NULLABLE)])


def matrix_of(rows: pyarrow.RecordBatch) -> numpy.ndarray:
    if pyarrow.types.is_fixed_size_list(rows[0].type):
        return rows[0].flatten().to_numpy().reshape(len(rows), -1)
    return numpy.ascontiguousarray(rows.to_tensor())


def bulk(value: bytes) -> bytes:
    return b"$%d\r\n%b\r\n" % (len(value), value)


class Layout:
    """`names` are the columns to read, or None for all. IDs of a mixed table are strings."""

    def __init__(self, port: int, is_mixed: bool, names: list[str] | None) -> None:
        self.port = port
        self.is_mixed = is_mixed
        self.names = names
        self.client = Redis("127.0.0.1", port, socket_timeout=120)
        self.socket = socket.create_connection(("127.0.0.1", port))
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.replies = self.socket.makefile("rb")


class VersionedTable(Layout):
    def load(self, path: str, mayfly: list[str]) -> None:
        command = [*mayfly, "table", "load", "t", path, "--key", "id", "--port", str(self.port)]
        subprocess.run(command, check=True, stdout=subprocess.DEVNULL)

    def read(self, ids: numpy.ndarray) -> numpy.ndarray | pyarrow.Table:
        reply = self.client.execute_command(*self._call(ids))
        return self._decode(reply if self.is_mixed else reply[0], len(ids))

    def read_bare(self, ids: numpy.ndarray) -> numpy.ndarray | pyarrow.Table:
        words = self._call(ids)
        self.socket.sendall(b"*%d\r\n%b" % (len(words), b"".join(map(bulk, words))))
        if self.is_mixed:
            return self._decode(self._read_bulk(), len(ids))
        self.replies.readline()
        matrix = self._read_bulk()
        self._read_bulk()
        self.replies.readline()
        return self._decode(matrix, len(ids))

    def _read_bulk(self) -> memoryview:
        return memoryview(self.replies.read(int(self.replies.readline()[1:]) + 2))[:-2]

    def _call(self, ids: numpy.ndarray) -> list[bytes]:
        columns = [b"COLUMNS", b"%d" % len(self.names), *map(str.encode, self.names)] if self.names else []
        packed = b"\0".join(ids.tolist()) + b"\0" if self.is_mixed else ids.tobytes()
        return [b"TABLE.GET", b"t", *columns, b"ARROW" if self.is_mixed else b"FP32", b"PACKED", b"%d" % len(ids), packed]

    def _decode(self, data: bytes | memoryview, count: int) -> numpy.ndarray | pyarrow.Table:
        if self.is_mixed:
            return pyarrow.ipc.open_stream(data).read_all()
        return numpy.frombuffer(data, "<f4").reshape(count, -1)


class PackedRows(Layout):
    """Every key has one length, and so has every row, which lets the bare client skip all parsing."""

    def load(self, path: str, _mayfly: list[str]) -> None:
        client = Redis("127.0.0.1", self.port, socket_timeout=120)
        for batch in pyarrow.parquet.ParquetFile(path).iter_batches(64 * BATCH_ROWS):
            rows = self._pack(batch.drop_columns("id"))
            ids = batch["id"].cast(pyarrow.binary()).to_pylist() if self.is_mixed else self._keys(batch["id"].to_numpy())
            words = [None] * (2 * len(ids))
            words[::2] = ids
            words[1::2] = rows.view(f"V{rows.strides[0]}").ravel().tolist()
            for at in range(0, len(words), 2 * BATCH_ROWS):
                client.execute_command("MSET", *words[at : at + 2 * BATCH_ROWS])

    def read(self, ids: numpy.ndarray) -> numpy.ndarray | pyarrow.Table:
        rows = b"".join(self.client.execute_command("MGET", *self._keys(ids)))
        return self._decode(numpy.frombuffer(rows, "u1").reshape(len(ids), -1))

    def read_bare(self, ids: numpy.ndarray) -> numpy.ndarray | pyarrow.Table:
        head = b"$%d\r\n" % ids.itemsize
        words = numpy.empty(len(ids), [("head", f"S{len(head)}"), ("id", ids.dtype), ("end", "S2")])
        words["head"] = head
        words["id"] = ids
        words["end"] = b"\r\n"
        self.socket.sendall(b"*%d\r\n$4\r\nMGET\r\n%b" % (len(ids) + 1, words.tobytes()))
        self.replies.readline()
        line = self.replies.readline()
        length = int(line[1:])
        stride = len(line) + length + 2
        data = self.replies.read(stride * len(ids) - len(line))
        return self._decode(numpy.ascontiguousarray(numpy.ndarray((len(ids), length), "u1", data, strides=(stride, 1))))

    def _keys(self, ids: numpy.ndarray) -> list[bytes]:
        return ids.tolist() if self.is_mixed else ids.view("V8").tolist()

    def _pack(self, batch: pyarrow.RecordBatch) -> numpy.ndarray:
        if not self.is_mixed:
            return matrix_of(batch)
        rows = numpy.zeros(len(batch), MIXED_ROW)
        for name in MIXED_FIELDS:
            values = batch[name]
            if name in NULLABLE:
                rows[f"{name} is null"] = values.is_null()
                values = values.fill_null("" if name == "city" else 0)
            rows[name] = values.to_numpy(zero_copy_only=False)
        return rows

    def _decode(self, data: numpy.ndarray) -> numpy.ndarray | pyarrow.Table:
        if not self.is_mixed:
            matrix = data.view("<f4")
            return matrix[:, [int(name[1:]) for name in self.names]] if self.names else matrix
        rows = data.view(MIXED_ROW).ravel()
        masks = {name: rows[f"{name} is null"].copy() for name in NULLABLE}
        columns = {name: pyarrow.array(rows[name].copy(), mask=masks.get(name)) for name in MIXED_FIELDS}
        return pyarrow.table(columns | {"city": columns["city"].view(pyarrow.string())})
