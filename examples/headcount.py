"""A Headcount client that needs only the standard library. docs/CLIENTS.md explains its retries and its Writer."""

from __future__ import annotations

import atexit
import functools
import json
import logging
import math
import os
import random
import threading
import time
import weakref
from collections import deque
from dataclasses import dataclass, field
from email.message import Message
from http.client import HTTPConnection, HTTPException, HTTPSConnection
from ssl import SSLCertVerificationError, SSLContext, SSLWantReadError
from typing import Any, Callable
from urllib.error import HTTPError, URLError
from urllib.parse import quote
from urllib.request import Request, getproxies, proxy_bypass, urlopen

RETRIED = {408, 429, 500, 502, 503, 504}


class HeadcountError(Exception):
    """A request failed. If `unknown` is set, a write may have been applied, or may still be.

    `code` is the node's code for the problem, "dropped" for a record that a Writer has not taken, or "".
    """

    def __init__(self, detail: str, unknown: bool, code: str = "") -> None:
        super().__init__(detail)
        self.unknown = unknown
        self.code = code


@dataclass
class _Attempt:
    """What came of sending a request to one node."""

    detail: str
    status: int = 0  # 0: there was no reply
    fields: Message = field(default_factory=Message)
    reply: Any = None  # the document of a node
    unknown: bool = False
    untrusted: bool = False  # the node's certificate; waiting does not help

    def succeeded(self) -> bool:
        return self.status in (200, 201)

    def may_pass(self) -> bool:
        return self.status == 0 or self.status in RETRIED

    def pause(self, number: int) -> float:
        """Returns how long to wait after the attempt with this number, counted from 0."""
        if self.untrusted:
            return 0
        asked = self.fields.get("Retry-After", "")
        backoff = random.uniform(0.5, 1) * min(0.1 * 2.0 ** min(number, 10), 5)
        return backoff + (int(asked) if asked.isdigit() else 0)

    def error(self, unknown: bool) -> HeadcountError:
        return HeadcountError(self.detail, unknown, (self.reply or {}).get("code", ""))


class Headcount:
    """Asks the nodes of one cluster. Any number of threads may use it at once."""

    def __init__(
        self, urls: list[str], token: str = "", attempts: int = 8, timeout: float = 10, tls: SSLContext | None = None
    ) -> None:
        """`timeout` is in seconds, for each attempt. Keep it above the cluster's write.timeout."""
        self.urls, self.attempts, self.timeout, self.tls = urls, attempts, timeout, tls
        self.headers = {"Authorization": f"Bearer {token.strip()}"} if token else {}
        self.node = 0  # stays with a node for as long as it works

    def add(self, user: str, segment: str, expires_in: str, order: float | str | None = None) -> str:
        """Adds or renews a membership, and returns the version of the write. `order` is the event's time or number."""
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

    def count(self, segment: str, min_version: str = "") -> int:
        """Counts a segment. With the version of a write, the count includes that write."""
        if "/" in segment:  # some proxies would make another path of it
            found, _ = self.request(f"/segments/count?limit=1&prefix={quote(segment, safe='')}", repeatable=True, min_version=min_version)
            if found and found[0]["title"] == segment:
                return int(found[0]["usersCount"])
            # A list omits a segment that the token may not read, and an audience refuses it.
            path = f"/audience/count?q={quote(json.dumps(segment, ensure_ascii=False), safe='')}"
        else:
            path = f"/segments/{quote(segment, safe='')}/count"
        return int(self.request(path, repeatable=True, min_version=min_version)[0]["usersCount"])

    def lookup(self, user: str, min_version: str = "", *, within: float = math.inf) -> dict[str, int]:
        """Returns the user's segments, each with its expiry in Unix seconds. Gives up after `within` seconds."""
        reply, _ = self.request("/users/lookup", {"IDs": [user]}, repeatable=True, min_version=min_version, within=within)
        return {segment["title"]: segment["expiredSegment"] for segment in reply["users"][0]["segments"]}

    def request(
        self, path: str, body: object = None, *, repeatable: bool, min_version: str = "", within: float = math.inf
    ) -> tuple[Any, str]:
        """Sends a GET, or a POST if there is a body. Returns the reply and its version."""
        headers = {"Content-Type": "application/json"}
        if min_version:
            headers["Headcount-Min-Version"] = min_version
        data = None if body is None else json.dumps(body).encode()
        deadline = time.monotonic() + within
        attempt, unknown, pause = _Attempt("no time was left for a request"), False, 0.0
        untrusted: set[int] = set()
        for number in range(self.attempts):
            left = deadline - time.monotonic() - pause
            if left <= 0:
                break
            time.sleep(pause)
            node = self.node
            attempt = self._attempt(node, path, data, headers, min(self.timeout, left))
            if attempt.succeeded():
                return attempt.reply, attempt.fields.get("Headcount-Version", "")
            unknown |= attempt.unknown
            if attempt.untrusted:
                untrusted.add(node)
            if not attempt.may_pass() or (unknown and not repeatable) or len(untrusted) == len(self.urls):
                break
            pause = attempt.pause(number)
        raise attempt.error(unknown)

    def _attempt(self, node: int, path: str, data: bytes | None, headers: dict[str, str], timeout: float) -> _Attempt:
        """Sends a request once. After a failure that may pass, the client turns to the next node."""
        url = self.urls[node]
        request = Request(url + path, data, {**self.headers, **headers})
        request.timeout = timeout
        try:
            status, fields, text = self._send(request)
            attempt = _Attempt(f"{url}: {status} {text}", status, fields)
            own = fields.get_content_type() == "application/problem+json"
            if own or attempt.succeeded():
                attempt.reply = json.loads(text)
            # Only Headcount's own 503 says that nothing was applied. A proxy may have forwarded the request.
            attempt.unknown = status == 408 or (status >= 500 and not (status == 503 and own))
        except (OSError, HTTPException, json.JSONDecodeError) as error:
            reason = error.reason if isinstance(error, URLError) else error
            attempt = _Attempt(f"{url}: {error}", untrusted=isinstance(reason, SSLCertVerificationError))
            attempt.unknown = not attempt.untrusted and not isinstance(reason, ConnectionRefusedError)
        if attempt.may_pass():
            self.node = (node + 1) % len(self.urls)
        return attempt

    def _send(self, request: Request) -> tuple[int, Message, str]:
        """Sends a request over a kept connection, or through the proxy that the environment names."""
        if not _has_proxy(request.type, request.host):
            return _send_directly(request, self.tls)
        try:
            response = urlopen(request, timeout=request.timeout, context=self.tls)
        except HTTPError as error:  # a response like any other
            response = error
        with response:
            return response.status, response.headers, response.read().decode(errors="replace")


_IDLE_SECONDS_MAX = 30  # less than a node or a balancer keeps a connection open
_IDLE_CONNECTIONS_MAX = 64  # for each node
_idle: dict[object, list[tuple[HTTPConnection, float]]] = {}  # by where and how they connect, with the time of the last use


def _send_directly(request: Request, tls: SSLContext | None) -> tuple[int, Message, str]:
    idle = _idle.setdefault((request.type, request.host, tls), [])
    connection = _take_connection(idle, request.timeout) or _connect(request, tls)
    try:
        connection.request(request.get_method(), request.selector, request.data, dict(request.header_items()))
        response = connection.getresponse()
        text = response.read().decode(errors="replace")
    except BaseException:
        connection.close()  # which also tells the node that nobody waits for this write any more
        raise
    if response.will_close or len(idle) >= _IDLE_CONNECTIONS_MAX:
        connection.close()
    else:
        idle.append((connection, time.monotonic()))
    return response.status, response.headers, text


def _connect(request: Request, tls: SSLContext | None) -> HTTPConnection:
    if request.type == "https":
        return HTTPSConnection(request.host, timeout=request.timeout, context=tls)
    return HTTPConnection(request.host, timeout=request.timeout)


@functools.cache
def _has_proxy(scheme: str, host: str) -> bool:
    return scheme in getproxies() and not proxy_bypass(host)


def _take_connection(idle: list[tuple[HTTPConnection, float]], timeout: float | None) -> HTTPConnection | None:
    """Returns a connection that is still open. A write to a closed one would have an unknown outcome."""
    while True:
        try:
            connection, used = idle.pop()
        except IndexError:
            return None
        try:
            connection.sock.settimeout(0)
            connection.sock.recv(1)
        except (BlockingIOError, SSLWantReadError):  # nothing has arrived, not even the end
            if time.monotonic() - used < _IDLE_SECONDS_MAX:
                connection.sock.settimeout(timeout)
                return connection
        except OSError:
            pass
        connection.close()


_NAME_LENGTH_MAX = 128
_BATCH_RECORDS_MAX = 10_000
_BATCH_BYTES_MAX = 2**20 - 1  # nginx takes 1 MiB by default
_LATE_SECONDS_DEFAULT = 25  # for which an attempt that was given up may still take effect
_PAUSE_SECONDS_MAX = 5  # one node may ask for more, while another is back sooner
_CLOSE_AT_EXIT_SECONDS = 30


class _Batch:
    """The records that a Writer sends in one request, each as a line of JSON."""

    def __init__(self, ordered: bool) -> None:
        self.ordered = ordered
        self.begun = time.monotonic()
        self.lines: list[str] = []
        self.bytes = 0
        self.removals: set[bool] = set()  # True if it has removals, False if it has additions
        self.latest: dict[tuple[object, object], str] = {}  # the last line of each membership, until it is sealed


class Writer:
    """Collects additions and removals, and sends them from a thread of its own. Any number of threads may use it.

    It has one request under way at a time, so records take effect in the order in which it took them. A record that
    repeats the last one of its membership within a batch is left out.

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
        if not callable(failed) or interval < 0 or records_max < 1 or retry_for < 0:
            raise ValueError("give a function as failed, a records_max of 1 or more, and no negative times")
        self._client, self._failed, self._retry_for = client, failed, retry_for
        self._interval, self._records_max, self._drop_when_full = interval, records_max, drop_when_full
        self._batch_max = min(_BATCH_RECORDS_MAX, max(records_max // 2, 1))  # one batch can fill while another is sent
        self._closed = False
        self._begin()
        _writers.add(self)
        atexit.register(self._close_at_exit)

    def _begin(self) -> None:
        """Begins without records. A forked process does so again, because the parent sends those that it has."""
        self._changed = threading.Condition()  # guards the following, and tells of new and of settled batches
        self._open: _Batch | None = None  # takes further records
        self._sealed: deque[_Batch] = deque()  # wait to be sent
        self._held = 0  # records in all batches, also in the one that is being sent
        self._begun = 0  # batches, ever
        self._settled = 0  # batches whose records are all committed or reported
        self._version = ""  # covers those
        self._thread: threading.Thread | None = None
        self._sender = _Sender(self._client, self._report, self._retry_for)

    def add(self, user: str, segment: str, expires_in: str, order: float | str | None = None) -> None:
        """Takes a membership to be added or renewed. Waits only for room, if the writer is full and does not drop."""
        self._write({"ID": user, "segment": segment, "expiresIn": expires_in}, order)

    def remove(self, user: str, segment: str, order: float | str | None = None) -> None:
        """Takes a membership to be ended."""
        self._write({"ID": user, "segment": segment, "remove": True}, order)

    def flush(self, timeout: float | None = None) -> str:
        """Waits until each record taken so far is committed or reported, and returns their version.

        Raises TimeoutError after `timeout` seconds. The writer then goes on.
        """
        with self._changed:
            self._seal()
            last = self._begun
            if not self._changed.wait_for(lambda: self._settled >= last, timeout):
                raise TimeoutError(f"the writer still has {self._held} records")
            return self._version

    def close(self, timeout: float | None = None) -> None:
        """Flushes, and drops all later records.

        After `timeout` seconds, it lets the present attempt end, reports the records that are left, and raises TimeoutError.
        """
        with self._changed:
            self._closed = True
            self._changed.notify_all()
        atexit.unregister(self._close_at_exit)
        try:
            self.flush(timeout)
        finally:
            self._sender.aborted.set()
            if self._thread:
                self._thread.join()

    def __enter__(self) -> Writer:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _close_at_exit(self) -> None:
        try:
            self.close(_CLOSE_AT_EXIT_SECONDS)
        except TimeoutError:
            pass  # the records are reported

    def _write(self, record: dict[str, Any], order: float | str | None) -> None:
        if order is not None:
            record["order"] = order
        if any(isinstance(value, str) and len(value) > _NAME_LENGTH_MAX for value in record.values()):
            self._report(record, HeadcountError("a value of the record is longer than 128 characters", False))
            return
        line = json.dumps(record, separators=(",", ":"))
        with self._changed:
            refusal = self._take(record, line)
        if refusal:
            self._report(record, HeadcountError(f"dropped, because the writer is {refusal}", False, "dropped"))

    def _take(self, record: dict[str, Any], line: str) -> str:
        """Puts a record into the open batch. Returns "closed" or "full" if it cannot."""
        membership, ordered = (record["ID"], record["segment"]), "order" in record
        if not self._closed and self._open and self._open.latest.get(membership) == line:
            return ""
        if not self._drop_when_full:
            self._changed.wait_for(lambda: self._held < self._records_max or self._closed)
        if self._closed:
            return "closed"
        if self._held >= self._records_max:
            return "full"
        if not self._thread:
            self._thread = threading.Thread(target=self._run, name="headcount-writer", daemon=True)
            self._thread.start()
        if self._open and (self._open.ordered != ordered or self._open.bytes + len(line) >= _BATCH_BYTES_MAX):
            self._seal()
        if not self._open:
            self._open = _Batch(ordered)
            self._begun += 1
            self._changed.notify_all()
        self._open.lines.append(line)
        self._open.bytes += len(line) + 1
        self._open.removals.add("remove" in record)
        self._open.latest[membership] = line
        self._held += 1
        if len(self._open.lines) == self._batch_max:
            self._seal()
        return ""

    def _seal(self) -> None:
        if self._open:
            self._open.latest.clear()
            self._sealed.append(self._open)
            self._open = None
            self._changed.notify_all()

    def _run(self) -> None:
        while batch := self._next():
            self._sender.send(batch)
            with self._changed:
                self._held -= len(batch.lines)
                self._settled += 1
                self._version = ",".join(f"{shard}:{index}" for shard, index in self._sender.reached.items())
                self._changed.notify_all()

    def _next(self) -> _Batch | None:
        """Waits for a batch to send, and returns None if there will be none."""
        with self._changed:
            while not self._sealed:
                left = self._open.begun + self._interval - time.monotonic() if self._open else None
                if left is not None and (left <= 0 or self._closed):
                    self._seal()
                elif self._closed:
                    return None
                else:
                    self._changed.wait(left)
            return self._sealed.popleft()

    def _report(self, record: dict[str, Any], error: HeadcountError) -> None:
        try:
            self._failed(record, error)
        except Exception:  # it must not end the thread, which has other records to send
            logging.getLogger(__name__).exception("the function that takes a writer's failed records has raised")


class _Sender:
    """Sends the batches of a Writer, and reports the records that fail. Only the writer's thread uses it."""

    def __init__(self, client: Headcount, report: Callable[[dict[str, Any], HeadcountError], None], retry_for: float) -> None:
        self.client, self.report, self.retry_for = client, report, retry_for
        self.aborted = threading.Event()
        self.reached: dict[str, int] = {}  # the highest index of each shard
        self.patient_since = -math.inf  # when the batch began, or the cluster last answered one, whichever is later
        self.late_seconds = _LATE_SECONDS_DEFAULT
        self.given_up: dict[tuple[bool, bool], float] = {}  # the last attempt of unknown outcome, by (ordered, removal)

    def send(self, batch: _Batch) -> None:
        self.patient_since = max(self.patient_since, batch.begun)
        try:
            self.post(batch, batch.lines, False)
        except Exception as error:  # it must not end the thread; its text may have the token
            self.report_all(batch.lines, HeadcountError(f"sending has raised {type(error).__name__}: check the URLs and the token", True))

    def post(self, batch: _Batch, lines: list[str], sent_before: bool) -> None:
        """Sends some lines of a batch. `sent_before` says that they may have been applied already."""
        attempt, unknown = self.retry(batch, lines)
        reply = attempt.reply or {}
        if attempt.status == 413 and len(lines) > 1:
            self.post_pieces(batch, lines, (len(lines) + 1) // 2, sent_before or unknown)
            return
        if not attempt.succeeded() and reply.get("rejected") != len(lines):
            partly = any(reply.get(status) for status in ("created", "renewed", "unchanged", "expired", "deleted", "absent"))
            self.report_all(lines, attempt.error(sent_before or unknown or partly))
            return
        self.patient_since = time.monotonic()
        for part in filter(None, attempt.fields.get("Headcount-Version", "").split(",")):
            shard, index = part.split(":")
            self.reached[shard] = max(self.reached.get(shard, 0), int(index))
        rejections = reply["rejections"]
        for rejection in rejections:
            self.report_all([lines[rejection["record"] - 1]], HeadcountError(rejection["reason"], False, rejection.get("code", "")))
        if reply["rejected"] > len(rejections):  # a reply names only the first, so the rest is sent again in pieces that small
            self.post_pieces(batch, lines[rejections[-1]["record"] :], len(rejections), True)

    def post_pieces(self, batch: _Batch, lines: list[str], size: int, sent_before: bool) -> None:
        for start in range(0, len(lines), size):
            self.post(batch, lines[start : start + size], sent_before)

    def report_all(self, lines: list[str], error: HeadcountError) -> None:
        for line in lines:
            self.report(json.loads(line), error)

    def retry(self, batch: _Batch, lines: list[str]) -> tuple[_Attempt, bool]:
        """Returns the last attempt, and whether the outcome of any attempt is unknown."""
        client, data = self.client, "\n".join(lines).encode()
        path = "/users?order_by=order" if batch.ordered else "/users"
        number, unknown, pause = 0, False, 0.0
        untrusted: set[int] = set()
        while not self.aborted.wait(max(pause, self.until_settled(batch))):
            node = client.node
            attempt = client._attempt(node, path, data, {"Content-Type": "application/x-ndjson"}, client.timeout)
            if attempt.fields.get("Headcount-Late-Max", "").isdigit():
                self.late_seconds = int(attempt.fields["Headcount-Late-Max"])
            if attempt.unknown:
                unknown = True
                self.given_up.update({(batch.ordered, removal): time.monotonic() for removal in batch.removals})
            if attempt.untrusted:
                untrusted.add(node)
            has_asked_all = (number + 1) % len(client.urls) == 0
            pause = min(attempt.pause(number), _PAUSE_SECONDS_MAX) if has_asked_all else 0
            number += 1
            is_over = has_asked_all and time.monotonic() > self.patient_since + self.retry_for
            if not attempt.may_pass() or is_over or len(untrusted) == len(client.urls):
                return attempt, unknown
        return _Attempt("the writer was closed before the cluster had answered"), unknown

    def until_settled(self, batch: _Batch) -> float:
        """Returns for how many seconds an attempt that was given up can still undo a record of the batch."""
        opposite = [
            at for (ordered, removal), at in self.given_up.items() if (not removal) in batch.removals and not (ordered and batch.ordered)
        ]
        return max(opposite, default=-math.inf) + self.late_seconds - time.monotonic()


_writers: weakref.WeakSet[Writer] = weakref.WeakSet()


def _after_fork() -> None:
    """Servers such as Gunicorn fork their workers, which get no threads, and must not share connections."""
    _idle.clear()
    for writer in _writers:
        writer._begin()


if hasattr(os, "register_at_fork"):  # not on Windows
    os.register_at_fork(after_in_child=_after_fork)
