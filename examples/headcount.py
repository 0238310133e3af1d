"""A small Headcount client that needs only the standard library. docs/CLIENTS.md explains its retries."""

from __future__ import annotations

import json
import random
import time
from email.message import Message
from http.client import HTTPException
from ssl import SSLCertVerificationError
from typing import Any
from urllib.error import HTTPError, URLError
from urllib.parse import quote
from urllib.request import Request, urlopen

RETRIED = {408, 429, 500, 502, 503, 504}


class HeadcountError(Exception):
    """A request failed. If `unknown` is set, a write may have been applied, or may still be."""

    def __init__(self, detail: str, unknown: bool) -> None:
        super().__init__(detail)
        self.unknown = unknown


class Headcount:
    def __init__(self, urls: list[str], token: str = "", attempts: int = 8, timeout: float = 10) -> None:
        """`timeout` is in seconds, for each attempt. Keep it above the cluster's write.timeout."""
        self.urls, self.attempts, self.timeout = urls, attempts, timeout
        self.headers = {"Authorization": f"Bearer {token}"} if token else {}
        self.node = 0  # stays with a node for as long as it works

    def add(self, user: str, segment: str, expires_in: str, order: float | str | None = None) -> str:
        """Adds or renews a membership, and returns the version of the write. `order` is the event's time or number."""
        return self._write({"ID": user, "segment": segment, "expiresIn": expires_in}, order)

    def remove(self, user: str, segment: str, order: float | str | None = None) -> str:
        """Ends a membership, and returns the version of the write."""
        return self._write({"ID": user, "segment": segment, "remove": True}, order)

    def _write(self, record: dict[str, object], order: float | str | None) -> str:
        if order is not None:
            return self.request("/users?order_by=order", {**record, "order": order}, repeatable=True)[1]
        # Without an order, a second removal would also end a membership that was added in between.
        return self.request("/users", record, repeatable="remove" not in record)[1]

    def count(self, segment: str, min_version: str = "") -> int:
        """Counts a segment. With the version of a write, the count includes that write."""
        path = f"/segments/{quote(segment, safe='')}/count"
        return int(self.request(path, repeatable=True, min_version=min_version)[0]["usersCount"])

    def request(self, path: str, body: object = None, *, repeatable: bool, min_version: str = "") -> tuple[Any, str]:
        """Sends a GET, or a POST if there is a body. Returns the reply and its version."""
        headers = {**self.headers, "Content-Type": "application/json"}
        if min_version:
            headers["Headcount-Min-Version"] = min_version
        data = None if body is None else json.dumps(body).encode()
        unknown, detail, pause = False, "", 0.0
        untrusted: set[int] = set()
        for attempt in range(self.attempts):
            time.sleep(pause)
            pause = random.uniform(0.5, 1) * min(0.1 * 2**attempt, 5)
            node = self.node
            url = self.urls[node]
            try:
                status, fields, text = self._send(Request(url + path, data, headers))
            except (OSError, HTTPException) as error:
                detail = f"{url}: {error}"
                reason = error.reason if isinstance(error, URLError) else None
                if isinstance(reason, SSLCertVerificationError):  # nothing was sent, and waiting does not help
                    untrusted.add(node)
                    pause = 0
                elif not isinstance(reason, ConnectionRefusedError):
                    unknown = True
            else:
                if status in (200, 201):
                    return json.loads(text), fields.get("Headcount-Version", "")
                detail = f"{url}: {status} {text}"
                if status not in RETRIED:
                    break
                # Only Headcount's own 503 says that nothing was applied. A proxy may have forwarded the request.
                own = fields.get_content_type() == "application/problem+json"
                unknown |= not (status == 429 or (status == 503 and own))
                if fields.get("Retry-After", "").isdigit():
                    pause += int(fields["Retry-After"])
            self.node = (node + 1) % len(self.urls)
            if (unknown and not repeatable) or len(untrusted) == len(self.urls):
                break
        raise HeadcountError(detail, unknown)

    def _send(self, request: Request) -> tuple[int, Message, str]:
        try:
            response = urlopen(request, timeout=self.timeout)
        except HTTPError as error:  # a response like any other
            response = error
        with response:
            return response.status, response.headers, response.read().decode(errors="replace")
