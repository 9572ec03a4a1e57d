"""Writes the changes of a Delta table as the two sources of `mayfly table update`.

    python delta_changes.py users_delta user_id 41 &&
      mayfly table update users changes.parquet --delete gone.parquet

The arguments are the Delta table, its key's columns, and the Delta version that mayfly serves. It prints
the Delta version that the files lead to, which the next run starts from once the update has succeeded.
It is not mayfly's version number, so record both: after a rollback, start from the earlier Delta version.
The table needs `delta.enableChangeDataFeed`, and this script needs `pip install deltalake pyarrow`.
"""

import sys

import deltalake
import pyarrow as pa
import pyarrow.compute as pc
import pyarrow.parquet as pq

path, key, served_version = sys.argv[1], sys.argv[2].split(","), int(sys.argv[3])
table = deltalake.DeltaTable(path)
if served_version > table.version():
    sys.exit(f"{path} has no version {served_version}: its latest is {table.version()}")
schema = pa.schema(table.schema().to_arrow())
changes = gone = schema.empty_table()

if table.version() > served_version:
    feed = pa.table(table.load_cdf(starting_version=served_version + 1, ending_version=table.version()).read_all())
    feed_schema = pa.schema([*schema, ("_change_type", pa.string()), ("_commit_version", pa.int64())])
    feed = feed.select(feed_schema.names).cast(feed_schema)
    # An update removes its old row, whose key may differ from the new row's.
    feed = feed.append_column("_is_gone", pc.is_in(feed["_change_type"], pa.array(["delete", "update_preimage"])))
    # Only a key's last change counts. Within a commit, the removals come first.
    feed = feed.sort_by([("_commit_version", "ascending"), ("_is_gone", "descending")])
    last = feed.append_column("_row", pa.arange(0, len(feed))).group_by(key).aggregate([("_row", "max")])
    feed = feed.take(last["_row_max"])
    is_gone = pc.field("_is_gone")
    changes, gone = feed.filter(~is_gone), feed.filter(is_gone)

pq.write_table(changes.select(schema.names), "changes.parquet", write_page_checksum=True)
pq.write_table(gone.select(key), "gone.parquet", write_page_checksum=True)
print(table.version())
