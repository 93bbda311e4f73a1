"""Writes the Parquet files beside it with pandas and pyarrow, as users' files are written."""

import json
import os

import pandas as pd
import pyarrow as pa
import pyarrow.parquet as pq

os.chdir(os.path.dirname(os.path.abspath(__file__)))


def write(name, columns, features=None, **options):
    table = pa.table(columns)
    with pq.ParquetWriter(name, table.schema, store_schema=False, **options) as writer:
        writer.write_table(table)
        if features:
            writer.add_key_value_metadata({"huggingface": json.dumps({"info": {"features": features}})})


label = {"label": {"_type": "ClassLabel", "names": ["neg", "pos"]}}
x = [0.5, 1.5, 0.25, 2.5, 0.75, 3.5] * 2
write("labeled.parquet", {"x": x, "label": [0, 1] * 6}, label)
write("unlabeled.parquet", {"x": x[:3], "label": [-1] * 3}, label)
write("text.parquet", {"id": [1, 2, 3], "text": ["first 你好\n", None, 'the "second"']})
write("image.parquet", {"image": [{"bytes": b"\x89PNG\xff", "path": "a.png"}], "label": [0]}, label)
write("lz4-nulls.parquet", {"x": x, "empty": pa.nulls(12, pa.string()), "label": [0, 1] * 6}, compression="lz4")
write("pages-v2.parquet", {"x": x, "label": [0, 1] * 6}, compression="none", data_page_version="2.0")
frame = pd.DataFrame({"x": x, "kind": ["a", "b"] * 6}, index=[3, 9, 1, 7, 0, 11, 2, 6, 5, 8, 4, 10])
frame.to_parquet("index.parquet")
frame.rename_axis("patient").to_parquet("named-index.parquet")
times = pd.DataFrame({"a": x, "b": x[::-1], "city": list("xyz") * 4})
times["wait"] = pd.to_timedelta([None, 3600, -90, 200_000.25, *range(0, 80_000, 10_000)], unit="s").as_unit("us")
times["clock"] = pd.date_range("2024-01-01", periods=12, freq="97min").time
times["label"] = ["early", "late"] * 6
times.to_parquet("durations.parquet")
times.to_csv("durations.csv", index=False)
