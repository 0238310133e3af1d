"""gevent_patches.py URL AUTHORITY WHEN adds 200 users to the segment WHEN: see servers_test.go. It prints only faults."""

import os
import sys

import gevent
from gevent import monkey

url, authority, when = sys.argv[1:]


def patch_if(now):
    if when == now:
        monkey.patch_all()


def visit(number):
    """Flushes and a small writer make the callers and the writer's thread wait for each other."""
    user = f"{when}{number}"
    writer.add(user, when, "1d")
    writer.add(user, f"of{number}", "1d")
    assert sorted(headcount.lookup(user, writer.flush(60))) == sorted([when, f"of{number}"])


def try_to_add():
    try:
        writer.add("nobody", when, "1d")
    except RuntimeError as error:
        return error


patch_if("before-import")
patch_if("before-fork")

import ssl

from headcount import Headcount, Writer

headcount = Headcount([url], tls=ssl.create_default_context(cafile=authority))
writer = Writer(headcount, print, interval=3600, records_max=8)
patch_if("before-use")
if when == "before-use":
    assert isinstance(gevent.get_hub().threadpool.apply(try_to_add), RuntimeError)
visit(0)
patch_if("after-use")

if when.endswith("fork"):
    # The fork comes while the writer waits for a reply. If its thread is one of gevent, the child has a copy.
    for number in range(4):
        writer.add(f"{when}{number}", when, "1d")
    gevent.sleep(0.0001)
    if os.fork():
        writer.flush(5)  # it would take ten seconds if the child had read the reply
        sys.exit(os.wait()[1])
    patch_if("after-fork")

gevent.joinall([gevent.spawn(visit, number) for number in range(4, 100)], raise_error=True)
for number in [*range(1, 4), *range(100, 200)]:
    writer.add(f"{when}{number}", when, "1d")
