"""measure.py JOB URL SEGMENTS COUNT does a job COUNT times, and prints its seconds of processor time and of wall time.

`go doc ./bench` explains the jobs. The module headcount must be in PYTHONPATH.
"""

from __future__ import annotations

import importlib
import sys
import time
from collections.abc import Callable

from headcount import Headcount, Writer

job, url = sys.argv[1:3]
segments, count = map(int, sys.argv[3:])


def reading(read: Callable[[str], dict[str, int]]) -> Callable[[int], None]:
    def run(times: int) -> None:
        for _ in range(times):
            assert len(read(f"in{segments}")) == segments

    return run


def writing(repeats: int) -> Callable[[int], None]:
    def run(times: int) -> None:
        failed: list[Exception] = []
        with Writer(Headcount([url]), lambda _, error: failed.append(error)) as writer:
            for number in range(times):
                writer.add(f"u{number // repeats}", f"segment{number // repeats % 50}", "14d")
        assert not failed, failed[0]

    return run


if job == "hgetall":
    run = reading(importlib.import_module("redis").from_url(url, decode_responses=True).hgetall)
elif job == "lookup":
    run = reading(Headcount([url]).lookup)
else:
    run = writing(10 if job == "repeats" else 1)

run(count // 2)  # to warm up
processor, wall = time.process_time(), time.monotonic()
run(count)
print(time.process_time() - processor, time.monotonic() - wall)
