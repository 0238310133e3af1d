"""A Headcount client that needs only the standard library. docs/CLIENTS.md has examples.

The client and the writer come first, and HTTP last. Two rules let them work inside any server:

- Whatever a fork must not share notes the ID of its process, because servers such as uWSGI fork without Python's hooks.
- No lock guards any state, and whatever blocks is looked up in its module when it is called. So a signal handler may
  interrupt any line, and gevent may patch at any time.
"""

from __future__ import annotations

import _thread
import atexit
import base64
import contextlib
import functools
import ipaddress
import inspect
import itertools
import json
import logging
import math
import multiprocessing
import multiprocessing.util
import os
import random
import select
import signal
import socket
import ssl
import string
import struct
import sys
import threading
import time
import urllib.request
import weakref
from collections import deque
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any, NamedTuple, TypeVar
from urllib.parse import SplitResult, quote, unquote, urlsplit

__all__ = ["Headcount", "HeadcountError", "Writer"]

_T = TypeVar("_T")

# The client

_RETRIED = {408, 429, 500, 502, 503, 504}

_encode = json.JSONEncoder(separators=(",", ":")).encode


class HeadcountError(Exception):
    """A request failed. If `unknown` is set, a write may have been applied, or may still be.

    `code` is the node's code for the problem, "dropped" for a record that a Writer has not taken, or "".
    """

    def __init__(self, detail: str, unknown: bool = False, code: str = "") -> None:
        super().__init__(detail)
        self.unknown = unknown
        self.code = code


class Headcount:
    """Asks the nodes of one cluster. Any number of threads may use it at once, and so may forked processes.

    It keeps its connections open, and follows no redirect. When an attempt fails, it turns to the next URL, and waits for
    Retry-After plus a backoff of up to 5 seconds. `attempts` bounds the attempts over all nodes.

        no connection, 429, or a node's own 503     is retried
        a timeout, a broken connection, 408, 500,   is retried if the request is repeatable, and else fails with `unknown`
          502, 504, or any other 503
        any other 5xx                               fails with `unknown`
        a certificate that is not trusted           fails once no node is trusted
        any other error                             fails

    Reads, additions and removals with an order are repeatable. An error has `unknown` set if any attempt may have been applied.
    After that, the caller must wait before an opposite write without an order: see docs/API.md#retries.

    http_proxy and https_proxy name a proxy, which is not used for loopback or for the names and address ranges in no_proxy.
    """

    def __init__(
        self,
        urls: list[str],
        token: str = "",
        attempts: int = 8,
        timeout: float = 10,
        tls: ssl.SSLContext | None = None,
        *,
        exact_expiries: bool = False,
    ) -> None:
        """`timeout` is in seconds, for each attempt. Keep it above the cluster's write.timeout.

        With postgres.lag_max, keep it above 8. Counting an audience may need 30.

        With `exact_expiries`, the nodes do not round the expiries of this client's writes to write.expiry_step.
        """
        token = (token or "").strip()
        if not urls or isinstance(urls, str):
            raise ValueError('give a list of URLs, such as ["http://127.0.0.1:8000"]')
        if not (token.isascii() and token.isprintable()):
            raise ValueError("the token has a line break or another character that no token has")
        self.attempts = attempts
        self.timeout = timeout
        self._nodes = [_Node(url, tls) for url in urls]
        self._turn = 0  # the index of the node to ask, which stays for as long as that node works
        self._fields = f"Authorization: Bearer {token}\r\n" if token else ""
        if exact_expiries:
            self._fields += "Headcount-Exact: true\r\n"

    def add(self, user: str, segment: str, expires_in: str, order: float | str | None = None) -> str:
        """Adds or renews a membership, and returns the version of the write. `order` is the event's time or number.

        `expires_in` is a duration such as "30d", or "never".
        """
        return self._write({"ID": user, "segment": segment, "expiresIn": expires_in}, order)

    def remove(self, user: str, segment: str, order: float | str | None = None) -> str:
        """Ends a membership, and returns the version of the write."""
        return self._write({"ID": user, "segment": segment, "remove": True}, order)

    def _write(self, record: dict[str, object], order: float | str | None) -> str:
        if order is not None:
            record["order"] = order
            return self.request("/users?order_by=order", record, repeatable=True)[1]
        # Without an order, a second removal would also end a membership that was added in between.
        return self.request("/users", record, repeatable="remove" not in record)[1]

    def erase(self, user: str, *, suppress: str | None = None) -> str:
        """Ends all memberships of a user, and returns the version of the write.

        With `suppress`, which is a duration or "never", the cluster ignores new memberships of the user for that long.
        """
        query = "" if suppress is None else f"?suppress={quote(str(suppress), safe='')}"
        return self._call("DELETE", "/users" + query, {"IDs": [user]}, repeatable=False)[1]

    def count(self, segment: str, min_version: str = "") -> int:
        """Counts a segment. With the version of a write, the count includes that write."""
        title = quote(segment, safe="")
        path = f"/segments/{title}/count"
        if "/" in segment:  # some proxies would make another path of it
            found, _ = self.request(f"/segments/count?limit=1&prefix={title}", repeatable=True, min_version=min_version)
            if found and found[0]["title"] == segment:
                return int(found[0]["usersCount"])
            # A list omits a segment that the token may not read, and an audience refuses it.
            path = f"/audience/count?q={quote(json.dumps(segment, ensure_ascii=False), safe='')}"
        return int(self.request(path, repeatable=True, min_version=min_version)[0]["usersCount"])

    def lookup(self, user: str, min_version: str = "", *, within: float = math.inf) -> dict[str, int]:
        """Returns the user's segments, each with its expiry in Unix seconds. Gives up after `within` seconds.

        That time covers all attempts, from resolving the name to the last byte of the reply. The result includes every
        acknowledged write. For a local lookup, which may be stale, use `request`.

        An erased user has no segments, even after an opt-out: see docs/ERASING.md#3-exclude-it-in-lookups.
        """
        reply, _ = self._call("POST", "/users/lookup", {"IDs": [user]}, repeatable=True, min_version=min_version, within=within)
        return {segment["title"]: segment["expiredSegment"] for segment in reply["users"][0]["segments"]}

    def request(
        self, path: str, body: object = None, *, repeatable: bool, min_version: str = "", within: float = math.inf
    ) -> tuple[Any, str]:
        """Sends a GET, or a POST if there is a body. Returns the reply and its version.

        `repeatable` says whether it may be sent again after an unknown outcome. After a bulk request, check `rejected`. After a
        4xx, some of its records may be applied, although `unknown` is not set.
        """
        method = "GET" if body is None else "POST"
        path = quote(path, safe=string.punctuation)
        return self._call(method, path, body, repeatable=repeatable, min_version=min_version, within=within)

    def close(self) -> None:
        """Closes the idle connections. The client can still be used, and its writers stay open."""
        for node in self._nodes:
            node.close()

    def __enter__(self) -> Headcount:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _call(
        self, method: str, path: str, body: object, *, repeatable: bool, min_version: str = "", within: float = math.inf
    ) -> tuple[Any, str]:
        fields = "Content-Type: application/json\r\n"
        if min_version:
            fields += f"Headcount-Min-Version: {quote(min_version, safe=':,')}\r\n"
        request = _Request(method, path, fields, b"" if body is None else _encode(body).encode())
        deadline = _Deadline(within)
        failures: list[_Attempt] = []
        while True:
            attempt = self._attempt(request, deadline)
            if attempt.succeeded():
                return attempt.reply, attempt.fields.get("headcount-version", "")
            failures.append(attempt)
            unknown = any(failure.unknown for failure in failures)
            pause = attempt.pause(len(failures))
            is_safe = repeatable or not unknown
            if not is_safe or not self._may_pass(failures) or len(failures) >= self.attempts or pause >= deadline.left():
                raise HeadcountError(attempt.detail, unknown, attempt.code)
            time.sleep(pause)

    def _attempt(self, request: _Request, deadline: _Deadline) -> _Attempt:
        """Sends a request once. After a failure that may pass, the client turns to the next node."""
        turn = self._turn
        attempt = _Attempt(self._nodes[turn])
        deadline = _Deadline(self.timeout, deadline)
        try:
            connection = attempt.node.connect(deadline)
            attempt.unknown = True
            attempt.read(attempt.node.exchange(connection, request, self._fields, deadline))
        except (OSError, ValueError) as error:
            attempt.detail = f"{attempt.node.url}: {error}"
            attempt.untrusted = isinstance(error, ssl.SSLCertVerificationError)
        if attempt.may_pass():
            self._turn = (turn + 1) % len(self._nodes)
        return attempt

    def _may_pass(self, failures: list[_Attempt]) -> bool:
        """Says whether another attempt may succeed. If no node is trusted, the fault lies with the client's authorities."""
        untrusted = {failure.node for failure in failures if failure.untrusted}
        return failures[-1].may_pass() and len(untrusted) < len(self._nodes)


@dataclass
class _Attempt:
    """What came of sending a request to one node."""

    node: _Node
    status: int = 0  # 0: there was no reply
    fields: dict[str, str] = field(default_factory=dict)
    reply: Any = None  # the document of a node
    detail: str = ""  # of a failure
    code: str = ""
    unknown: bool = False
    untrusted: bool = False  # the node's certificate; waiting does not help

    def read(self, response: _Response) -> None:
        is_problem = response.fields.get("content-type", "").startswith("application/problem+json")
        if is_problem or response.status in (200, 201):
            self.reply = json.loads(response.body.decode())
        self.status = response.status
        self.fields = response.fields
        # Only Headcount's own 503 says that nothing was applied. A proxy may have forwarded the request.
        self.unknown = self.status == 408 or (self.status >= 500 and not (self.status == 503 and is_problem))
        if not self.succeeded():
            self.detail = f"{self.node.url}: {self.status} {response.body.decode(errors='replace')}"
            self.code = self.reply.get("code", "") if isinstance(self.reply, dict) else ""

    def succeeded(self) -> bool:
        return self.status in (200, 201)

    def may_pass(self) -> bool:
        return self.status == 0 or self.status in _RETRIED

    def pause(self, failures: int) -> float:
        """Returns how long to wait after this attempt, which is the last of so many failures."""
        asked = self.fields.get("retry-after", "")
        backoff = random.uniform(0.5, 1) * min(0.05 * 2.0 ** min(failures, 10), 5)
        return backoff + (int(asked) if asked.isdecimal() else 0)


# The writer

_REMOVE = '"remove":true'
_NAME_LENGTH_MAX = 128
_BATCH_RECORDS_MAX = 10_000
_BATCH_BYTES_MAX = 2**20 - 1  # nginx takes 1 MiB by default
_CHUNK_RECORDS_MAX = 500  # a node takes or refuses so many as a whole
_LATE_SECONDS_DEFAULT = 25  # for which an attempt that was given up may still take effect
_PAUSE_SECONDS_MAX = 5  # one node may ask for more, while another is back sooner
_FIRST_ATTEMPT_SECONDS = 1  # for which a record may wait for its first attempt, however short retry_for is
_WAITING_RETRY_SECONDS = 2  # the most of retry_for, where the caller waits for each record
_WAITING_FULL_SECONDS = 10  # for which such a writer then counts as full, so that an outage does not hold up every page
_NO_ROOM = {"memory-full", "disk-full"}  # the codes that refuse additions while removals go on
_APPLIED = ("created", "renewed", "unchanged", "expired", "deleted", "absent")  # the counts of a bulk reply


class Writer:
    """Collects additions and removals, and sends them from a thread of its own. Any number of threads may use it.

    It has one request under way at a time, so the records of a membership take effect in the order in which it took them.
    A record that repeats the last one of its membership within a batch is left out. A forked process begins without records.

    A batch is sent after `interval`, or once it has 10,000 records or about 1 MB. Records with and without an order cannot
    share a request, so give an order to all records or to none. Those with an order never wait after an unknown outcome.

    A lost reply, 408, 429, 500 and 502 to 504 are retried, also for removals. The writer tries all URLs before it pauses, for
    five seconds at most. A record is given up `retry_for` after its batch was due, even if it has only waited behind others.
    But an attempt that has begun runs to its end, and a record may always wait a second for its first attempt.

    While the cluster has no memory or disk for additions, removals overtake them. An addition that would then undo its
    removal is given up. The cluster ignores an addition whose user was erased after the writer took it, as it may one that
    was taken in the same batch, or within two seconds after the erasure. That is not reported.

    At a normal exit, open writers are closed with a timeout of 30 seconds, or of 20 under Gunicorn, uWSGI and uvicorn.

    `failed(record, error)` is called once for each record that is rejected, dropped, not applied, or of unknown
    outcome. It may be called from several threads at once. It must return soon, and must not use the writer.
    """

    def __init__(
        self,
        client: Headcount,
        failed: Callable[[dict[str, Any], HeadcountError], None],
        *,
        interval: float = 0.1,
        records_max: int = 100_000,
        drop_when_full: bool = False,
        retry_for: float = 120,
    ) -> None:
        if not (isinstance(client, Headcount) and callable(failed)):
            raise ValueError("give a Headcount, and a function for the records that fail")
        if not (interval >= 0 and records_max >= 1 and retry_for >= 0):
            raise ValueError("give a records_max of 1 or more, and no negative times")
        self._client = client
        self._failed = failed
        self._interval = interval
        self._records_max = records_max
        self._drop_when_full = drop_when_full
        self._retry_for = retry_for
        self._closed = False
        self._inboxes: dict[int, _Inbox] = {}  # by process ID
        _writers.add(self)

    def add(self, user: str, segment: str, expires_in: str, order: float | str | None = None) -> None:
        """Takes a membership to be added or renewed. Waits only for room, if the writer is full and does not drop.

        Raises RuntimeError, and takes nothing, if the writer's thread cannot start.
        """
        self._write(_Record(user, segment, f'"expiresIn":{_encode(expires_in)}', order))

    def remove(self, user: str, segment: str, order: float | str | None = None) -> None:
        """Takes a membership to be ended."""
        self._write(_Record(user, segment, _REMOVE, order))

    def flush(self, timeout: float | None = None) -> str:
        """Waits until each record taken so far is committed or reported, and returns their version.

        Raises TimeoutError after `timeout` seconds. The writer then goes on.
        """
        inbox = self._inbox()
        if not inbox.flush(math.inf if timeout is None else timeout):
            raise TimeoutError(f"the writer still has {inbox.count_held()} records")
        return inbox.version

    def close(self, timeout: float | None = None) -> None:
        """Flushes, and drops all later records.

        After `timeout` seconds, it ends the present attempt, reports the records that are left, and raises TimeoutError.
        """
        self._closed = True
        inbox = self._inbox()
        if inbox.ended:
            return
        inbox.close(math.inf if timeout is None else timeout)
        if not inbox.await_end():
            raise TimeoutError("the writer was closed before the cluster had taken all its records")

    def __enter__(self) -> Writer:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _inbox(self) -> _Inbox:
        pid = os.getpid()
        return self._inboxes.get(pid) or self._inboxes.setdefault(pid, _Inbox(self._closed))

    def _write(self, record: _Record) -> None:
        inbox = self._inbox()
        if record.is_too_long:
            self._report(record, HeadcountError("a value of the record is longer than 128 characters"))
        elif not (self._settle(inbox, record) if _may_lose_threads() else self._take(inbox, record)):
            reason = "closed" if inbox.closed else "full"
            self._report(record, HeadcountError(f"dropped, because the writer is {reason}", code="dropped"))

    def _settle(self, inbox: _Inbox, record: _Record) -> bool:
        """Is _take for a process that must hold no records: it also waits until the record is committed or reported."""
        if self._drop_when_full and not record.is_removal and record.taken < inbox.full_until:
            return False
        is_taken = self._take(inbox, record)
        inbox.flush(math.inf)
        if time.monotonic() - record.taken >= _WAITING_RETRY_SECONDS:
            inbox.full_until = time.monotonic() + _WAITING_FULL_SECONDS
        return is_taken

    def _take(self, inbox: _Inbox, record: _Record) -> bool:
        """Gives a record to the thread, and says whether that was possible."""
        if inbox.fold(record):
            return True
        held = inbox.held[record.is_removal]
        if len(held) >= self._records_max:
            if self._drop_when_full:
                return False
            inbox.changed.wait_for(lambda: len(held) < self._records_max or inbox.closed, math.inf)
        if not inbox.started and not inbox.closed:
            _check_gevent()
            _close_at_exit(inbox)
            inbox.changed.note_new_thread()
            _thread.start_new_thread(_Sender(self, inbox).run, ())  # Thread.start holds locks that the new thread needs
            inbox.started = True
        return inbox.put(record)

    def _report(self, record: _Record, error: HeadcountError) -> None:
        try:
            self._failed(json.loads(record.line), error)
        except Exception:  # other records are still to be sent
            logging.getLogger(__name__).exception("the function that takes a writer's failed records has raised")


class _Record:
    __slots__ = ("line", "membership", "is_removal", "is_ordered", "is_too_long", "taken", "repeated", "is_queued", "unknown")

    def __init__(self, user: str, segment: str, change: str, order: float | str | None) -> None:
        self.membership = f'"ID":{_encode(user)},"segment":{_encode(segment)}'
        self.is_removal = change == _REMOVE
        self.is_ordered = order is not None
        if self.is_ordered:
            change += f',"order":{_encode(order)}'
        self.line = f"{{{self.membership},{change}}}"
        self.is_too_long = len(self.line) > _NAME_LENGTH_MAX and max(len(str(user)), len(str(segment)), len(change)) > _NAME_LENGTH_MAX
        self.taken = self.repeated = time.monotonic()
        self.is_queued = False
        self.unknown = False  # it may have been applied


class _Flush:
    is_done = False


class _Inbox:
    """What a Writer's callers share with its thread, in one process. Each step is one atomic operation on a container."""

    def __init__(self, closed: bool) -> None:
        self.pid = os.getpid()
        self.changed = _Condition()
        self.records: deque[_Record] = deque()  # whoever takes one out must commit or report it
        self.flushes: deque[_Flush] = deque()
        self.latest: dict[str, _Record] = {}  # by membership; only records that have not been sent
        self.held: tuple[set[_Record], set[_Record]] = (set(), set())  # the additions and the removals that are not settled

        # Set by callers
        self.started = False
        self.closed = closed
        self.deadline = _Deadline(math.inf)  # of closing
        self.full_until = -math.inf

        # Set by the thread
        self.threads = itertools.count()
        self.wanted = math.inf  # the number of records at which to wake it
        self.version = ""  # of the settled records
        self.gave_up = False  # at the deadline
        self.ended = False

    def count_held(self) -> int:
        return sum(map(len, self.held))

    def fold(self, record: _Record) -> bool:
        """Says whether the last record of the same membership stands for this one too."""
        last = self.latest.get(record.membership)
        if last and last.line == record.line and last.is_queued and not self.closed:
            last.repeated = record.taken
            return True
        return False

    def put(self, record: _Record) -> bool:
        """Queues a record, unless the inbox is closed."""
        if self.closed:
            return False
        self.latest[record.membership] = record
        try:
            self.held[record.is_removal].add(record)
            self.records.append(record)
        except BaseException:  # of a signal handler
            self.held[record.is_removal].discard(record)
            raise
        record.is_queued = True
        if self.latest.get(record.membership) is not record:  # two callers at once: either record may be the last
            self.latest.pop(record.membership, None)
        if len(self.records) >= self.wanted:
            self.changed.notify_all()
        if self.closed:  # the thread may have ended without seeing the record
            with contextlib.suppress(ValueError):
                self.records.remove(record)
                return False
        return True

    def flush(self, seconds: float) -> bool:
        if not self.started:
            return True
        flush = _Flush()
        self.flushes.append(flush)
        self.changed.notify_all()
        return self.changed.wait_for(lambda: flush.is_done or self.ended, seconds)

    def close(self, seconds: float) -> None:
        self.deadline.shorten(seconds)
        self.closed = True
        self.changed.notify_all()

    def await_end(self) -> bool:
        """Waits for the thread of a closed inbox, and says whether it had the time to send everything."""
        if not self.started:
            return True
        try:
            self.changed.wait_for(lambda: self.ended, self.deadline.left())
        except (KeyboardInterrupt, SystemExit):
            self._give_up()
            raise
        self._give_up()
        return self.ended and not self.gave_up

    def _give_up(self) -> None:
        """Waits while the thread reports what is left. It stands still if that takes a lock which a signal has interrupted."""
        self.close(0)
        held = math.inf
        while not self.ended and self.count_held() < held:
            held = self.count_held()
            self.changed.wait_for(lambda: self.ended, 2)


class _Batch:
    """Records that can go into one request. They leave it when they are settled, which is committed or reported."""

    def __init__(self, is_ordered: bool, due: float) -> None:
        self.is_ordered = is_ordered
        self.due = due  # when it has waited long enough for further records
        self.records: list[_Record] = []
        self.bytes = 0  # while it is open
        self.flushes: list[_Flush] = []  # are done with it
        self.records_per_request = _BATCH_RECORDS_MAX
        self.failures: list[_Attempt] = []  # since the last success
        self.paused_until = -math.inf

    def fits(self, record: _Record) -> bool:
        return record.is_ordered == self.is_ordered and self.bytes + len(record.line) < _BATCH_BYTES_MAX

    def kinds(self) -> set[bool]:
        """Has True if the batch has removals, and False if it has additions."""
        return {record.is_removal for record in self.records}

    def discard(self, records: list[_Record]) -> None:
        gone = set(records)
        self.records = [record for record in self.records if record not in gone]


class _Sender:
    """The thread of a Writer: makes batches of the inbox's records, and sends one after the other."""

    def __init__(self, writer: Writer, inbox: _Inbox) -> None:
        self.writer = writer
        self.client = writer._client
        self.inbox = inbox
        self.batch_max = min(_BATCH_RECORDS_MAX, max(writer._records_max // 2, 1))  # one batch can fill while another is sent
        self.open: _Batch | None = None  # takes further records
        self.sealed: deque[_Batch] = deque()  # wait to be sent
        self.reached: dict[int, int] = {}  # the highest index of each shard
        self.late_seconds = _LATE_SECONDS_DEFAULT
        self.given_up: dict[tuple[bool, bool], float] = {}  # the last attempt of unknown outcome, by (is_ordered, is_removal)

    def run(self) -> None:
        if next(self.inbox.threads) > 0:  # two callers have each started one
            return
        try:
            _leave_signals_to_uwsgi()
            while batch := self.await_batch():
                self.send(batch)
                for flush in batch.flushes:
                    flush.is_done = True
                self.inbox.changed.notify_all()
        except BaseException as error:  # under gevent, this thread may get what a signal handler raises
            self.abandon(f"the writer's thread was ended by {error!r}")
            raise
        finally:
            self.inbox.ended = True
            self.inbox.changed.notify_all()
            _unclosed.discard(self.inbox)

    def abandon(self, detail: str) -> None:
        """Closes the inbox, and reports all records, wherever they are."""
        self.inbox.close(0)
        self.inbox.records.clear()
        for record in sorted([*self.inbox.held[False], *self.inbox.held[True]], key=lambda record: record.taken):
            with contextlib.suppress(BaseException):
                self.report(record, HeadcountError(detail, unknown=True))

    def await_batch(self) -> _Batch | None:
        """Waits for a batch to send, and returns None if there will be none."""
        inbox = self.inbox
        while inbox.pid == os.getpid():  # a thread of gevent survives a fork
            closed = inbox.closed  # read first, so that collect finds every record that came before the close
            self.collect()
            left = self.open.due - time.monotonic() if self.open else math.inf
            if closed or (left <= 0 and not self.sealed):
                self.seal()
            if self.sealed:
                return self.sealed.popleft()
            if closed:
                break
            inbox.wanted = self.batch_max - len(self.open.records) if self.open else 1
            inbox.changed.wait_for(lambda: len(inbox.records) >= inbox.wanted or bool(inbox.flushes) or inbox.closed, left)
            inbox.wanted = math.inf
        return None

    def collect(self) -> None:
        """Moves the inbox's records into batches."""
        flushes = _drain(self.inbox.flushes)  # first, so that each comes after the records that it is about
        for record in _drain(self.inbox.records):
            if self.open and not self.open.fits(record):
                self.seal()
            if not self.open:
                self.open = _Batch(record.is_ordered, record.taken + self.writer._interval)
            self.open.records.append(record)
            self.open.bytes += len(record.line) + 1
            if len(self.open.records) == self.batch_max:
                self.seal()
        if flushes:
            self.open = self.open or _Batch(False, time.monotonic())
            self.open.flushes = flushes
            self.seal()

    def seal(self) -> None:
        if self.open:
            self.inbox.latest = {}
            self.open.due = min(self.open.due, time.monotonic())
            self.sealed.append(self.open)
            self.open = None

    def send(self, batch: _Batch) -> None:
        """Returns when each record of the batch is settled."""
        while batch.records:
            self.collect()
            refusals = [failure for failure in batch.failures if failure.code in _NO_ROOM]
            if refusals and False in batch.kinds():
                for removals in self.take_removals(batch, refusals[-1]):
                    self.send(removals)
            self.give_up_overdue(batch)
            pause = max(batch.paused_until, self.end_of_doubt(batch)) - time.monotonic()
            if batch.records and pause > 0:
                time.sleep(min(pause, _TICK_SECONDS))
            elif batch.records:
                self.post(batch)

    def take_removals(self, refused: _Batch, refusal: _Attempt) -> list[_Batch]:
        """Takes all removals out of their batches, so that they can overtake additions that the cluster has no room for.

        An addition that would then undo its removal is given up.
        """
        if not self.inbox.held[True]:
            return []
        self.seal()
        taken: list[_Batch] = []
        removed: set[str] = set()
        for batch in reversed([refused, *self.sealed]):
            removals = _Batch(batch.is_ordered, batch.due)
            overtaken: list[_Record] = []
            for record in reversed(batch.records):
                if record.is_removal:
                    removals.records.append(record)
                    removed.add(record.membership)
                elif record.membership in removed:
                    overtaken.append(record)
            self.fail(batch, overtaken[::-1], refusal.detail, refusal.code)
            if removals.records:
                batch.discard(removals.records)
                removals.records.reverse()
                taken.insert(0, removals)
        return taken

    def give_up_overdue(self, batch: _Batch) -> None:
        """Reports the records that must not be sent any more."""
        last = batch.failures[-1] if batch.failures else None
        cause, code = (f": {last.detail}", last.code) if last else ("", "")
        if batch.records and self.inbox.deadline.left() <= 0:
            self.inbox.gave_up = True
            self.fail(batch, batch.records, f"the writer was closed before the cluster had taken the record{cause}", code)
        patience = self.writer._retry_for if last else max(self.writer._retry_for, _FIRST_ATTEMPT_SECONDS)
        if _may_lose_threads():
            patience = min(patience, _WAITING_RETRY_SECONDS)
        oldest = time.monotonic() - patience
        if batch.due < oldest:
            if not last and self.end_of_doubt(batch) > time.monotonic():
                cause = ": an earlier write has had no answer, and may still take effect"
            overdue = [record for record in batch.records if record.repeated < oldest]
            self.fail(batch, overdue, f"the cluster has not taken the record within retry_for{cause}", code)

    def end_of_doubt(self, batch: _Batch) -> float:
        """Returns the time until which an attempt that was given up can still undo a record of the batch."""
        opposite = [
            at
            for (is_ordered, is_removal), at in self.given_up.items()
            if at + self.late_seconds > time.monotonic()
            and (not is_removal) in batch.kinds()
            and not (is_ordered and batch.is_ordered)
        ]
        return max(opposite, default=-math.inf) + self.late_seconds

    def post(self, batch: _Batch) -> None:
        """Makes one attempt with the first records of the batch."""
        records = batch.records[: batch.records_per_request]
        path = "/users?order_by=order" if batch.is_ordered else "/users"
        body = "\n".join([record.line for record in records]).encode()
        fields = "Content-Type: application/x-ndjson\r\n" + _age_fields(records)
        try:
            attempt = self.client._attempt(_Request("POST", path, fields, body), self.inbox.deadline)
            reply = attempt.reply or {}
            self.learn(attempt)
            if attempt.succeeded() or reply.get("rejected") == len(records):
                self.note_reply(batch, records, reply)
            else:
                self.note_failure(batch, records, attempt)
        except Exception as error:  # it must not end the thread
            _doubt(records)
            self.fail(batch, batch.records, f"the reply is not that of a node: check the URLs ({error!r})")

    def learn(self, attempt: _Attempt) -> None:
        self.late_seconds = int(attempt.fields.get("headcount-late-max", self.late_seconds))
        for part in filter(None, attempt.fields.get("headcount-version", "").split(",")):
            shard, index = map(int, part.split(":"))
            self.reached[shard] = max(self.reached.get(shard, 0), index)
        self.inbox.version = ",".join(f"{shard}:{index}" for shard, index in sorted(self.reached.items()))

    def note_reply(self, batch: _Batch, records: list[_Record], reply: dict[str, Any]) -> None:
        """Settles the records of a request that a node has read to its end."""
        named = reply["rejections"]
        unnamed = reply["rejected"] - len(named)
        settled = records[: named[-1]["record"]] if unnamed else records
        for rejection in named:
            self.report(records[rejection["record"] - 1], HeadcountError(rejection["reason"], code=rejection["code"]))
        del batch.records[: len(settled)]
        batch.failures.clear()
        for held in self.inbox.held:
            held.difference_update(settled)
        self.inbox.changed.notify_all()
        if unnamed:  # a reply names only the first rejections, so the rest is sent again in pieces with about that many
            rest = records[len(settled) :]
            _doubt(rest)
            batch.records_per_request = max(len(rest) * len(named) // unnamed, 1)

    def note_failure(self, batch: _Batch, records: list[_Record], attempt: _Attempt) -> None:
        """Decides what follows an attempt that has failed: smaller requests, another attempt, or reports."""
        reply = attempt.reply or {}
        is_partly_applied = reply.get("type") == "urn:headcount:problem:partly-applied"  # and that attempt is over
        if attempt.unknown or any(reply.get(count) for count in _APPLIED):
            _doubt(records)
        if attempt.unknown and not is_partly_applied:
            for is_removal in batch.kinds():
                self.given_up[batch.is_ordered, is_removal] = time.monotonic()

        if attempt.status == 413 and len(records) > 1:
            batch.records_per_request = (len(records) + 1) // 2
        elif is_partly_applied and len(records) > _CHUNK_RECORDS_MAX:  # to learn which records are refused, and why
            batch.records_per_request = _CHUNK_RECORDS_MAX
        else:
            batch.failures.append(attempt)
            if not self.client._may_pass(batch.failures):
                self.fail(batch, records, attempt.detail, attempt.code)
            elif len(batch.failures) % len(self.client._nodes) == 0:  # all nodes were asked
                batch.paused_until = time.monotonic() + min(attempt.pause(len(batch.failures)), _PAUSE_SECONDS_MAX)

    def fail(self, batch: _Batch, records: list[_Record], detail: str, code: str = "") -> None:
        if records:
            batch.discard(records)
            for record in records:
                self.report(record, HeadcountError(detail, record.unknown, code))
            self.inbox.changed.notify_all()

    def report(self, record: _Record, error: HeadcountError) -> None:
        self.inbox.held[record.is_removal].discard(record)
        if self.inbox.pid == os.getpid():
            self.writer._report(record, error)


def _age_fields(records: list[_Record]) -> str:
    """Tells when the oldest record was taken, so that no addition undoes an erasure that has come since."""
    held = time.monotonic() - min([record.repeated for record in records])
    return f"Headcount-Taken: {int(1000 * (time.time() - held))}\r\nHeadcount-Held: {int(1000 * held)}\r\n"


def _doubt(records: list[_Record]) -> None:
    for record in records:
        record.unknown = True


def _drain(queue: deque[_T]) -> list[_T]:
    """Takes out what a queue has now. Other threads may add and take meanwhile."""
    items = []
    with contextlib.suppress(IndexError):
        for _ in range(len(queue)):
            items.append(queue.popleft())
    return items


# Servers, and the end of a process

_CLOSE_AT_EXIT_SECONDS = 30
_CLOSE_IN_SERVER_SECONDS = 20  # Gunicorn and Kubernetes kill a server after 30, before its writers could report
_SERVERS = {"gunicorn", "uvicorn", "uwsgi"}

_uwsgi: Any = sys.modules.get("uwsgi")  # that server provides the module
_writers: weakref.WeakSet[Writer] = weakref.WeakSet()
_unclosed: set[_Inbox] = set()
_exited: set[int] = set()  # has the ID of this process once it has closed its writers


def _may_lose_threads() -> bool:
    """Says whether this process may suspend or end a writer's thread without closing the writer."""
    if _exited and os.getpid() in _exited:
        return True
    if not _uwsgi:
        return False
    is_master = _uwsgi.worker_id() == 0 and _uwsgi.mule_id() == 0  # runs no exit handlers, and forks in C
    has_clean_exit = _uwsgi.cores == 1 or ("threads" in _uwsgi.opt and _uwsgi.version_info >= (2, 0, 25))
    return is_master or not has_clean_exit or not _uwsgi.has_threads  # without those, a thread runs only during requests


def _has_real_threads() -> bool:
    return inspect.isbuiltin(_thread.start_new_thread)


def _leave_signals_to_uwsgi() -> None:
    """uWSGI exits in its signal handlers. On a writer's thread, the exit handlers would wait for that very thread."""
    if _uwsgi and _has_real_threads():
        signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGHUP, signal.SIGINT, signal.SIGQUIT, signal.SIGTERM})


def _check_gevent() -> None:
    gevent = sys.modules.get("gevent")
    if gevent and not _has_real_threads() and not gevent.get_hub().main_hub:
        raise RuntimeError("the writer's thread would never run here: use the writer from a greenlet, not from gevent's thread pool")


def _close_at_exit(inbox: _Inbox) -> None:
    _unclosed.add(inbox)
    # multiprocessing ends its daemons with SIGTERM, and so the workers at the end of `with Pool()`.
    if multiprocessing.current_process().daemon and os.name == "posix" and signal.getsignal(signal.SIGTERM) == signal.SIG_DFL:
        with contextlib.suppress(ValueError):  # this is not the main thread
            _close_on_sigterm()


def _close_on_sigterm() -> None:
    """A thread stands by, because Python runs no handler for a signal that comes just before the main thread blocks."""

    def close_and_exit(*_: object) -> None:
        _close_all()
        os._exit(128 + signal.SIGTERM)

    def await_sigterm(reader: socket.socket, _: socket.socket) -> None:
        while signal.SIGTERM not in reader.recv(64) or signal.getsignal(signal.SIGTERM) is not close_and_exit:
            pass
        close_and_exit()

    signal.signal(signal.SIGTERM, close_and_exit)
    reader, writer = socket.socketpair()
    writer.setblocking(False)
    _thread.start_new_thread(await_sigterm, (reader, writer))
    earlier = signal.set_wakeup_fd(writer.fileno())
    if earlier == -1:
        os.register_at_fork(after_in_child=lambda: signal.set_wakeup_fd(-1))
    else:  # an event loop, which runs the handler
        signal.set_wakeup_fd(earlier)


def _close_all() -> None:
    _close_unclosed()
    _exited.add(os.getpid())
    _close_unclosed()  # those that other threads have begun to use meanwhile


def _close_unclosed() -> None:
    inboxes = [inbox for inbox in list(_unclosed) if inbox.pid == os.getpid()]
    is_server = any(name in sys.modules for name in _SERVERS)
    for inbox in inboxes:
        inbox.close(_CLOSE_IN_SERVER_SECONDS if is_server else _CLOSE_AT_EXIT_SECONDS)
    for inbox in inboxes:
        inbox.await_end()


def _close_with_worker(_: object = None) -> None:
    """A worker of multiprocessing ends without atexit, and forgets the finalizers that it has inherited."""
    multiprocessing.util.Finalize(None, _close_all, exitpriority=100)  # before queues close, which `failed` may use


def _forget_inboxes() -> None:
    """A later descendant may get the process ID of an ancestor that has ended."""
    _unclosed.clear()
    for writer in _writers:
        writer._inboxes.clear()


atexit.register(_close_all)
_close_with_worker()
multiprocessing.util.register_after_fork(_close_all, _close_with_worker)
if os.name == "posix":
    os.register_at_fork(after_in_child=_forget_inboxes)


# Waiting

_TICK_SECONDS = 0.1  # how often a wait looks whether its deadline has been shortened
_POLL_SECONDS = 0.002  # how often a wait looks for a change that nobody can tell it of


class _Deadline:
    """The end of some work, which may be part of other work. In a forked process, every inherited deadline is over."""

    def __init__(self, seconds: float, outer: _Deadline | None = None) -> None:
        self._at = time.monotonic() + seconds
        self._outer = outer
        self._pid = 0 if outer else os.getpid()

    def shorten(self, seconds: float) -> None:
        self._at = min(self._at, time.monotonic() + seconds)

    def left(self) -> float:
        left = self._at - time.monotonic()
        if self._outer:
            return min(left, self._outer.left())
        return left if self._pid == os.getpid() else 0

    def tick(self) -> float:
        """Returns for how long to wait before asking again. Raises TimeoutError if no time is left."""
        left = self.left()
        if left <= 0:
            raise TimeoutError("timed out")
        return min(left, _TICK_SECONDS)


class _Condition:
    """A condition variable without a mutex. Each waiter blocks on a new lock of its own, which any thread may release."""

    def __init__(self) -> None:
        self._waiters: set[_thread.LockType] = set()
        self._allocate_lock = _thread.allocate_lock

    def note_new_thread(self) -> None:
        """Notes which kind of lock suits a thread that starts now: that of the system, or that of gevent."""
        self._allocate_lock = _thread.allocate_lock

    def notify_all(self) -> None:
        for waiter in list(self._waiters):
            if waiter.locked():
                with contextlib.suppress(RuntimeError):  # another thread was faster
                    waiter.release()

    def wait_for(self, holds: Callable[[], bool], seconds: float) -> bool:
        end = time.monotonic() + seconds
        waiter = self._allocate_lock()
        waiter.acquire()
        self._waiters.add(waiter)
        try:
            while not holds():
                left = end - time.monotonic()
                if left <= 0:
                    return False
                if self._allocate_lock is _thread.allocate_lock:
                    waiter.acquire(timeout=left if left < threading.TIMEOUT_MAX else -1)
                else:  # gevent has patched since, and no lock suits both kinds of thread
                    time.sleep(min(left, _POLL_SECONDS))
            return True
        finally:
            self._waiters.discard(waiter)


# HTTP
#
# http.client is not used: its timeout begins anew with each read, and it alone takes twice the processor time of a Redis
# client's whole call.

_IDLE_SECONDS_MAX = 30  # less than a node or a balancer keeps a connection open
_IDLE_CONNECTIONS_MAX = 64  # for each node
_RECEIVE_BYTES_MAX = 2**16  # also of the head of a response
_PORTS = {"http": 80, "https": 443}


class _Request(NamedTuple):
    method: str
    path: str
    fields: str  # lines of the head
    body: bytes


class _Response(NamedTuple):
    status: int
    fields: dict[str, str]  # by their names in lower case
    body: bytes


class _Node:
    """One URL of a client, and the idle connections to it."""

    def __init__(self, url: str, tls: ssl.SSLContext | None) -> None:
        self.url = url.strip().rstrip("/")
        self._tls = tls
        self._parts = parts = urlsplit(self.url)
        if parts.scheme not in _PORTS or not parts.hostname or parts.username is not None or parts.query or parts.fragment:
            raise ValueError("a URL is not of the form http://127.0.0.1:8000: it needs http or https, and takes no user and no query")
        self._proxy = _find_proxy(parts)
        self._host = _Host(self._proxy or parts)
        self._idle: list[_Connection] = []
        self._authority = parts.netloc.encode("idna").decode()
        self._prefix = quote(parts.path, safe=string.punctuation)
        self._fields = f"Host: {self._authority}\r\n"
        if self._proxy and parts.scheme == "http":
            self._prefix = f"http://{self._authority}{self._prefix}"
            self._fields += _proxy_fields(self._proxy)

    def __reduce__(self) -> tuple[object, ...]:
        """Lets multiprocessing send a client to a worker, without its connections."""
        return _Node, (self.url, self._tls)

    def connect(self, deadline: _Deadline) -> _Connection:
        """Returns an open connection of this process. A write to a closed one would have an unknown outcome."""
        deadline.tick()
        with contextlib.suppress(IndexError):
            while not (connection := self._idle.pop()).is_usable():
                connection.close()
            return connection
        connection = _Connection(self._host.connect(deadline))
        parts = self._parts
        if self._proxy and self._proxy.scheme == "https":
            connection.secure(None, self._proxy.hostname, deadline)
        if self._proxy and parts.scheme == "https":
            connection.tunnel(self._authority if parts.port else f"{self._authority}:443", _proxy_fields(self._proxy), deadline)
        if parts.scheme == "https":
            connection.secure(self._tls, parts.hostname, deadline)
        return connection

    def exchange(self, connection: _Connection, request: _Request, fields: str, deadline: _Deadline) -> _Response:
        head = f"{request.method} {self._prefix}{request.path} HTTP/1.1\r\n{self._fields}{fields}{request.fields}"
        if request.body:
            head += f"Content-Length: {len(request.body)}\r\n"
        try:
            response = connection.exchange(f"{head}\r\n".encode() + request.body, deadline)
        except BaseException:
            connection.abort()
            raise
        if connection.is_reusable and len(self._idle) < _IDLE_CONNECTIONS_MAX:
            self._idle.append(connection)
        else:
            connection.close()
        return response

    def close(self) -> None:
        with contextlib.suppress(IndexError):
            while True:
                self._idle.pop().close()


def _find_proxy(url: SplitResult) -> SplitResult | None:
    """Returns the proxy that the environment names for a URL. As in Go, loopback has none, and NO_PROXY may have ranges."""
    proxies = urllib.request.getproxies()
    if url.scheme not in proxies or url.hostname == "localhost" or urllib.request.proxy_bypass(url.netloc):
        return None
    for entry in ["127.0.0.0/8", "::1", *proxies.get("no", "").split(",")]:
        entry = entry.strip().lower()
        if entry.startswith("*") and f"{url.hostname}".endswith(entry[1:]):
            return None
        with contextlib.suppress(ValueError):  # one of the two is a name
            if ipaddress.ip_address(f"{url.hostname}") in ipaddress.ip_network(entry, strict=False):
                return None
    proxy = urlsplit(proxies[url.scheme] if "://" in proxies[url.scheme] else f"http://{proxies[url.scheme]}")
    if proxy.scheme not in _PORTS or not proxy.hostname:
        raise ValueError(f"{url.scheme}_proxy is no URL with http or https: correct it, or add {url.hostname} to no_proxy")
    return proxy


def _proxy_fields(proxy: SplitResult) -> str:
    if not proxy.username:
        return ""
    credentials = base64.b64encode(unquote(f"{proxy.username}:{proxy.password or ''}").encode())
    return f"Proxy-Authorization: Basic {credentials.decode()}\r\n"


class _Connection:
    """Sends requests of HTTP/1.1, one at a time, and reads their responses."""

    def __init__(self, plain: _Socket) -> None:
        self._socket = plain
        self._stream: _Socket | _TlsStream = plain
        self._received = bytearray()
        self._used = time.monotonic()
        self.is_reusable = False
        self.close = plain.close
        self.abort = plain.abort

    def is_usable(self) -> bool:
        return time.monotonic() - self._used < _IDLE_SECONDS_MAX and self._socket.is_quiet()

    def secure(self, context: ssl.SSLContext | None, host: str | None, deadline: _Deadline) -> None:
        self._stream = _TlsStream(self._stream, context or _default_tls(), host, deadline)

    def tunnel(self, authority: str, fields: str, deadline: _Deadline) -> None:
        self._stream.send(f"CONNECT {authority} HTTP/1.1\r\nHost: {authority}\r\n{fields}\r\n".encode(), deadline)
        status, _ = self._read_head(deadline)
        if status != 200:
            raise ConnectionError(f"the proxy answers {status}")

    def exchange(self, message: bytes, deadline: _Deadline) -> _Response:
        with contextlib.suppress(ConnectionError):  # a refusal may have come before the end of the body was sent
            self._stream.send(message, deadline)
        status, fields = self._read_head(deadline)
        while status < 200:
            status, fields = self._read_head(deadline)
        body = b"" if status in (204, 304) else self._read_body(fields, deadline)
        self.is_reusable = self.is_reusable and not self._received
        self._used = time.monotonic()
        return _Response(status, fields, body)

    def _read_head(self, deadline: _Deadline) -> tuple[int, dict[str, str]]:
        first, *lines = self._read_until(b"\r\n\r\n", deadline).decode("latin-1").split("\r\n")
        if not first.startswith("HTTP/1."):
            raise ValueError("the reply is not HTTP")
        fields = {}
        for line in lines:
            name, _, value = line.partition(":")
            fields[name.lower()] = value.strip()
        self.is_reusable = first.startswith("HTTP/1.1") and "close" not in fields.get("connection", "").lower()
        return int(first[9:12]), fields

    def _read_body(self, fields: dict[str, str], deadline: _Deadline) -> bytes:
        if "transfer-encoding" in fields:
            chunks = []
            while size := int(self._read_until(b"\r\n", deadline).partition(b";")[0], 16):
                chunks.append(self._read(size, deadline))
                self._read(2, deadline)
            while self._read_until(b"\r\n", deadline):  # trailers
                pass
            return b"".join(chunks)
        if "content-length" in fields:
            return self._read(int(fields["content-length"]), deadline)
        self.is_reusable = False
        while data := self._stream.receive(deadline):
            self._received += data
        return bytes(self._received)

    def _read_until(self, end: bytes, deadline: _Deadline) -> bytes:
        while (at := self._received.find(end)) < 0:
            if len(self._received) > _RECEIVE_BYTES_MAX:
                raise ValueError("the reply is not HTTP")
            self._receive(deadline)
        return self._read(at + len(end), deadline)[:at]

    def _read(self, size: int, deadline: _Deadline) -> bytes:
        if size < 0:
            raise ValueError("the reply is not HTTP")
        while len(self._received) < size:
            self._receive(deadline)
        data = bytes(self._received[:size])
        del self._received[:size]
        return data

    def _receive(self, deadline: _Deadline) -> None:
        data = self._stream.receive(deadline)
        if not data:
            raise ConnectionError("the connection has ended without a whole reply")
        self._received += data


@functools.cache
def _default_tls() -> ssl.SSLContext:
    return ssl.create_default_context()


class _TlsStream:
    """TLS over another stream. SSLSocket would not do: it fails with a context that is older than gevent's patches."""

    def __init__(self, below: _Socket | _TlsStream, context: ssl.SSLContext, host: str | None, deadline: _Deadline) -> None:
        self._below = below
        self._incoming = ssl.MemoryBIO()
        self._outgoing = ssl.MemoryBIO()
        self._tls = context.wrap_bio(self._incoming, self._outgoing, server_hostname=host)
        self._complete(self._tls.do_handshake, deadline)

    def send(self, data: bytes, deadline: _Deadline) -> None:
        self._complete(lambda: self._tls.write(data), deadline)

    def receive(self, deadline: _Deadline) -> bytes:
        try:
            return self._complete(lambda: self._tls.read(_RECEIVE_BYTES_MAX), deadline)
        except ssl.SSLEOFError:
            return b""

    def _complete(self, operation: Callable[[], _T], deadline: _Deadline) -> _T:
        while True:
            try:
                result = operation()
            except ssl.SSLWantReadError:
                self._below.send(self._outgoing.read(), deadline)
                if data := self._below.receive(deadline):
                    self._incoming.write(data)
                else:
                    self._incoming.write_eof()
            else:
                self._below.send(self._outgoing.read(), deadline)
                return result


class _Socket:
    """A TCP connection. It never blocks, and so belongs to no thread and to no event loop of gevent."""

    def __init__(self, unconnected: socket.socket) -> None:
        self._pid = os.getpid()
        self._socket = unconnected

    def __del__(self) -> None:
        """A client that is not closed takes its connections along."""
        self.close()

    def connect(self, address: Any, deadline: _Deadline) -> None:
        self._socket.setblocking(False)
        self._socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        with contextlib.suppress(BlockingIOError):
            self._socket.connect(address)
        self._await(deadline, writing=True)
        if number := self._socket.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR):
            raise OSError(number, os.strerror(number))

    def send(self, data: bytes, deadline: _Deadline) -> None:
        rest = memoryview(data)
        while rest:
            try:
                rest = rest[self._socket.send(rest) :]
            except BlockingIOError:
                self._await(deadline, writing=True)

    def receive(self, deadline: _Deadline) -> bytes:
        self._await(deadline, writing=False)
        return self._socket.recv(_RECEIVE_BYTES_MAX)

    def is_quiet(self) -> bool:
        """Says whether this process has opened the connection, and nothing has arrived, not even its end."""
        if self._pid != os.getpid():
            return False
        try:
            self._socket.recv(1)
        except OSError as error:
            return isinstance(error, BlockingIOError)
        return False

    def close(self) -> None:
        self._socket.close()

    def abort(self) -> None:
        """Closes, and discards what is not sent yet. The kernel would go on sending that for minutes."""
        if self._pid == os.getpid():
            with contextlib.suppress(OSError):
                self._socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
                self._socket.shutdown(socket.SHUT_RDWR)  # the node learns of it although a forked process has the file open
        self.close()

    def _await(self, deadline: _Deadline, *, writing: bool) -> None:
        while not self._is_ready(deadline.tick(), writing):
            pass
        if self._pid != os.getpid():  # gevent has let another thread fork meanwhile
            raise ConnectionError("the connection belongs to the parent process")

    def _is_ready(self, seconds: float, writing: bool) -> bool:
        if not hasattr(select, "poll"):  # on Windows
            readers, writers = ([], [self._socket]) if writing else ([self._socket], [])
            return any(select.select(readers, writers, [self._socket], seconds))
        poll = select.poll()
        poll.register(self._socket, select.POLLOUT if writing else select.POLLIN)
        return bool(poll.poll(1000 * seconds))


class _Host:
    """Opens connections to the host of a URL."""

    def __init__(self, url: SplitResult) -> None:
        self._name = f"{url.hostname}"
        self._port = url.port or _PORTS[url.scheme]
        self._resolution: _Resolution | None = None  # callers share it, so a name server that hangs holds one thread

    def connect(self, deadline: _Deadline) -> _Socket:
        addresses = self._resolve(deadline)
        while True:
            share = _Deadline(deadline.left() / len(addresses), deadline)
            family, address = addresses.pop(0)
            try:
                connected = _Socket(socket.socket(family))
                connected.connect(address, share)
                return connected
            except OSError:
                if not addresses:
                    raise

    def _resolve(self, deadline: _Deadline) -> list[tuple[int, Any]]:
        with contextlib.suppress(ValueError):  # it is a name
            family = socket.AF_INET if ipaddress.ip_address(self._name).version == 4 else socket.AF_INET6
            return [(family, (self._name, self._port))]
        resolution = self._resolution
        if not resolution or resolution.pid != os.getpid():
            resolution = self._resolution = _Resolution(self._name, self._port)
        while not resolution.addresses and not resolution.failure:
            time.sleep(min(deadline.tick(), _POLL_SECONDS))
        self._resolution = None
        if not resolution.addresses:
            raise OSError(f"the name {self._name} does not resolve: {resolution.failure}")
        return list(resolution.addresses)


class _Resolution:
    """Resolves a name in a thread, because getaddrinfo has no timeout."""

    def __init__(self, name: str, port: int) -> None:
        self.pid = os.getpid()
        self.addresses: list[tuple[int, Any]] = []
        self.failure = ""
        try:
            _thread.start_new_thread(self._run, (name, port))
        except RuntimeError:  # Python 3.12 starts no thread while it exits
            self._run(name, port)

    def _run(self, name: str, port: int) -> None:
        try:
            self.addresses = [(family, address) for family, _, _, _, address in socket.getaddrinfo(name, port, type=socket.SOCK_STREAM)]
        except (OSError, ValueError) as error:
            self.failure = repr(error)
