"""processes.py URL SEGMENT CASE [START_METHOD] adds 200 users to a segment: see processes_test.go. It prints only faults."""

import contextlib
import ctypes
import gc
import multiprocessing
import os
import random
import signal
import sys
import threading
import time
from concurrent.futures import ProcessPoolExecutor, ThreadPoolExecutor

from headcount import Headcount, Writer

url, segment, case, *method = sys.argv[1:]
headcount = Headcount([url])
writer = Writer(headcount, print, interval=3600)  # so each record depends on the end of its process


def tag(number):
    writer.add(f"u{number}", segment, "1d")


def tag_all(first, last):
    for number in range(first, last):
        tag(number)


def fork_in_c():
    """The children inherit a connection, and a writer with a thread and a record, and Python's hooks do not run."""
    for number in range(4):
        version = headcount.add(f"{segment}{number}", f"of{number}", "1d")
    tag(0)
    time.sleep(0.5)  # the writer's thread has released the GIL
    for number in range(4):
        if ctypes.PyDLL(None).fork() == 0:
            for _ in range(200):
                assert list(headcount.lookup(f"{segment}{number}", version)) == [f"of{number}"]
            tag_all(max(50 * number, 1), 50 * number + 50)
            sys.exit()
    for _ in range(4):
        assert os.wait()[1] == 0


def no_thread():
    threading.stack_size(2**50)
    try:
        tag(200)
        print("a record was taken without a thread")
    except RuntimeError:
        threading.stack_size(0)
    tag_all(0, 200)


def signals():
    """A handler closes the writer at a random line of add, also of the first."""
    for number in range(200):
        failed, given, closed = [], 0, []
        own = Writer(headcount, lambda record, _: failed.append(record))
        signal.signal(signal.SIGALRM, lambda *_: closed.append(own.close(60)))
        signal.setitimer(signal.ITIMER_REAL, random.uniform(1e-6, 3e-4))
        while not closed:
            own.add(f"u{given}", f"{segment}{number}", "1d")
            given += 1
        assert headcount.count(f"{segment}{number}", own.flush()) + len(failed) == given
        tag(number)


def interrupts():
    """A handler raises at a random line of add. That must cost the writer none of its room."""
    own = Writer(headcount, print, records_max=2)
    own.add("first", f"{segment}-other", "1d")
    signal.signal(signal.SIGALRM, signal.default_int_handler)
    for number in range(200):
        own.flush(60)
        with contextlib.suppress(KeyboardInterrupt):
            signal.setitimer(signal.ITIMER_REAL, random.uniform(1e-6, 3e-5))
            own.add(f"u{number}", f"{segment}-other", "1d")
            while True:
                time.sleep(0.001)
        tag(number)


def late_thread():
    """A worker's thread writes after the worker's finalizers have run."""

    def after_the_main_thread():
        threading.main_thread().join()
        tag_all(0, 200)

    worker = multiprocessing.Process(target=lambda: threading.Thread(target=after_the_main_thread).start())
    worker.start()
    worker.join()


def many_pools():
    """SIGTERM may come just before a worker blocks."""
    for first in range(0, 200, 4):
        with multiprocessing.Pool(4) as pool:
            pool.map(tag, range(first, first + 4))


def threads():
    """Threads add and remove one membership at once. A later record must never be folded into one of those."""
    sys.setswitchinterval(1e-6)
    with ThreadPoolExecutor(4) as pool:
        for number in range(200):
            add, remove = (lambda: tag(number)), (lambda: writer.remove(f"u{number}", segment))
            list(pool.map(lambda write: write(), [add, remove] * 4))
            add()
        list(pool.map(lambda _: Headcount([url]).count(segment), range(100)))
    gc.collect()
    assert len(os.listdir("/dev/fd")) < 20, "clients that are gone have left their connections"


def process():
    tag(0)
    workers = [multiprocessing.Process(target=tag_all, args=(first, first + 100)) for first in (0, 100)]
    for worker in workers:
        worker.start()
    for worker in workers:
        worker.join()


def executor():
    headcount.count(segment)
    with ProcessPoolExecutor(2) as pool:
        assert pool.submit(headcount.count, segment).result() == 0  # a client that has a connection can be pickled
        list(pool.map(tag, range(200)))


def pool():
    with multiprocessing.Pool(2) as pool:  # it ends its workers with SIGTERM
        pool.map(tag, range(200))


if __name__ == "__main__":
    multiprocessing.set_start_method(*method or ["fork"])
    globals()[case]()
