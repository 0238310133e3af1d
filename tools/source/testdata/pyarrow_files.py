# Writes the Parquet files beside it, whose data is made up: python pyarrow_files.py
from datetime import datetime, timezone

import pyarrow as pa
import pyarrow.parquet as pq

end = datetime.fromtimestamp(1830000000, timezone.utc)
table = pa.table({
    "user_id": ["u1", "зоя", "u3", "u4", "u1"],
    "score": [0.5, 1.5, None, 2.5, 3.5],
    "segments": [["sports", "news"], ["sports", None], [], None, ["garden"]],
    "expires_at": pa.array([end, end.replace(microsecond=1), end, end, None], pa.timestamp("us", "UTC")),
})
pq.write_table(table, "pyarrow_v1.parquet", compression="snappy", use_dictionary=True, row_group_size=3,
               use_deprecated_int96_timestamps=True, store_schema=False)
pq.write_table(table, "pyarrow_v2.parquet", compression="zstd", use_dictionary=["segments.list.element"],
               data_page_version="2.0", store_schema=False,
               column_encoding={"user_id": "DELTA_BYTE_ARRAY", "expires_at": "DELTA_BINARY_PACKED"})
