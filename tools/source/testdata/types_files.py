# Writes the files *-types.parquet beside it, whose data is made up: python types_files.py
from datetime import time, timedelta

import duckdb
import pandas as pd
import polars as pl
import pyarrow as pa
import pyarrow.parquet as pq

hour, names = timedelta(hours=1), {"id": ["u1"], "segment": ["s"]}
units = ["s", "ms", "us", "ns"]
pq.write_table(pa.table(names | {u: pa.array([hour], pa.duration(u)) for u in units} | {
    "negative": [-hour], "lengths": [[hour]], "clock": [time(1)], "floats": [[7.0]], "hash": [b"\xff\x01"], "bytes": [b"u2"],
}), "pyarrow-types.parquet", write_statistics=False)
pl.DataFrame(names | {u: pl.Series([hour], dtype=pl.Duration(u)) for u in units[1:]}).write_parquet("polars-types.parquet")
pd.options.future.infer_string = False
pd.DataFrame(names | {u: pd.Series([hour], dtype=f"timedelta64[{u}]") for u in units}).to_parquet(
    "fastparquet-types.parquet", engine="fastparquet")
duckdb.sql(r"""COPY (SELECT 'u1' id, 's' segment, INTERVAL '2 days 1.5 seconds' span, INTERVAL 2 MONTH calendar, TIME '01:00' clock,
    '["a","b"]'::JSON titles, '"\u00e9"'::JSON string, '12345678901234567891'::JSON digits, 'null'::JSON blank,
    '[{"a":1}]'::JSON objects) TO 'duckdb-types.parquet'""")
