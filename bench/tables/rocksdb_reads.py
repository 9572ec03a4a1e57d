"""Prints the median ms of RocksDB's multi_get for uncached rows, with its own cache off.

usage: rocksdb_reads.py ROWS ROW_BYTES IDS ROUNDS
"""
import glob
import os
import random
import statistics
import sys
import tempfile
import time

import rocksdict

row_count, row_bytes, id_count, rounds = map(int, sys.argv[1:])
options = rocksdict.Options(raw_mode=True)
blocks = rocksdict.BlockBasedOptions()
blocks.disable_cache()
options.set_block_based_table_factory(blocks)
options.set_compression_type(rocksdict.DBCompressionType.none())

with tempfile.TemporaryDirectory() as folder:
    writer = rocksdict.SstFileWriter(options)
    writer.open(f"{folder}/rows.sst")
    for row in range(row_count):
        writer[row.to_bytes(8)] = random.randbytes(row_bytes)
    writer.finish()
    database = rocksdict.Rdict(f"{folder}/db", options)
    database.ingest_external_file([f"{folder}/rows.sst"])
    reads = rocksdict.ReadOptions()
    reads.set_async_io(True)
    database.set_read_options(reads)
    times = []
    for _ in range(rounds):
        for path in glob.glob(f"{folder}/db/*.sst"):
            with open(path, "rb") as file:
                os.fsync(file.fileno())
                os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
        keys = [random.randrange(row_count).to_bytes(8) for _ in range(id_count)]
        start = time.perf_counter()
        rows = database.get(keys)
        times.append(1000 * (time.perf_counter() - start))
        assert all(len(row) == row_bytes for row in rows)
    database.close()
print(statistics.median(times))
