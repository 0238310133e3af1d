"""writer.py OPTIONS SCRIPT drives a writer: see writers_test.go."""

import json
import os
import sys
import time

from headcount import Headcount, Writer

options = json.loads(sys.argv[1])


def failed(record, error):
    outcome = "unknown" if error.unknown else "not-applied"
    os.write(1, f"{record['ID']} {outcome} {error.code or '-'}\n".encode())


headcount = Headcount(options["urls"], token=options["token"])
writer = Writer(
    headcount,
    failed,
    interval=options["interval"],
    records_max=options["recordsMax"],
    drop_when_full=options["drop"],
    retry_for=options["retryFor"],
)
for line in open(sys.argv[2]):
    command, *words = line.split()
    if command == "add":
        writer.add(words[0], words[1], "1d", *words[2:])
    elif command == "remove":
        writer.remove(*words)
    elif command == "sleep":
        time.sleep(float(words[0]))
    elif command == "await":
        while not headcount.lookup(words[0]):
            time.sleep(0.01)
    elif command == "count":
        print("count", headcount.count(words[0], writer.flush()), flush=True)
    elif command == "abort":
        try:
            writer.close(float(words[0]))
        except TimeoutError:
            pass
    elif command == "fork" and os.fork():  # only the child goes on with the script
        os.wait()
        break
# The writer is closed at the exit.
