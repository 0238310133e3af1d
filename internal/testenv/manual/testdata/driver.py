"""driver.py OPTIONS SCRIPT gives a script to the client: see scenario_test.go."""

import json
import os
import sys
import time

from headcount import Headcount, HeadcountError, Writer

options = json.loads(sys.argv[1])


def say(*words):
    os.write(1, (" ".join(map(str, words)) + "\n").encode())


def outcome(error):
    return f"{'unknown' if error.unknown else 'not-applied'} {error.code or '-'}"


def call(method, *args, **more):
    global version
    try:
        version = method(*args, **more)
        say("done")
    except HeadcountError as error:
        say(outcome(error))


try:
    headcount = Headcount(options["urls"], options["token"], options["attempts"], options["timeout"], exact_expiries=options["exact"])
except ValueError:
    say("refused")
    sys.exit()
writer = Writer(
    headcount,
    lambda record, error: say(record["ID"], outcome(error)),
    interval=options["interval"],
    records_max=options["recordsMax"],
    drop_when_full=options["drop"],
    retry_for=options["retryFor"],
)
version = ""
for line in open(sys.argv[2], encoding="utf-8"):
    command, *words = line.split()
    if command == "put":
        call(headcount.add, words[0], words[1], "1d", *words[2:])
    elif command == "delete":
        call(headcount.remove, *words)
    elif command == "erase":
        call(headcount.erase, words[0], suppress=words[1] if words[1:] else None)
    elif command == "lookup":
        try:
            say("in", *sorted(headcount.lookup(words[0], version, within=float(words[1] if words[1:] else "inf"))))
        except HeadcountError:
            say("failed")
    elif command == "disconnect":
        headcount.close()
    elif command == "add":
        writer.add(words[0], words[1], "1d", *words[2:])
    elif command == "remove":
        writer.remove(*words)
    elif command == "sleep":
        time.sleep(float(words[0]))
    elif command == "await":
        while not headcount.lookup(words[0]):
            time.sleep(0.01)
    elif command == "count":
        say("count", headcount.count(words[0], writer.flush() or version))
    elif command == "close":
        try:
            writer.close(float(words[0]))
        except TimeoutError:
            pass
    elif command == "fork" and os.fork():  # only the child goes on with the script
        os.wait()
        break
# The writer is closed at the exit.
