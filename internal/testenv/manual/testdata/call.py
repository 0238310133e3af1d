"""call.py add|remove USER TIMEOUT TOKEN URL... makes one write in the segment "calls", and prints its outcome."""

import sys

from headcount import Headcount, HeadcountError

method, user, timeout, token, *urls = sys.argv[1:]
headcount = Headcount(urls, token=token, attempts=3, timeout=float(timeout))
try:
    if method == "add":
        headcount.add(user, "calls", "1d")
    else:
        headcount.remove(user, "calls")
    print("done")
except HeadcountError as error:
    print("unknown:" if error.unknown else "not applied:", error)
