"""The child process that runs the peer. loop/process/README.md describes its protocol."""

from __future__ import annotations

import collections
import contextlib
import json
import os
import signal
import subprocess
import threading
from collections.abc import Callable, Iterator
from typing import IO, Any, cast

from .arguments import with_python_names
from .errors import MurmurationError
from .logging import info, warn
from .node import start_script

PROTOCOL_VERSION = 19
# Time for the peer to deliver its last updates and write a checkpoint. Slurm allows a canceled job 30 seconds.
EXIT_TIMEOUT_SECONDS = 25
QUOTED_LINES = 10

_running: set[Sidecar] = set()


class Sidecar:
    """Starts the peer and exchanges JSON messages with it. The peer exits when its standard input closes."""

    def __init__(self) -> None:
        self._process = start_script("sidecar.mjs")
        self._requests = cast(IO[bytes], self._process.stdin)
        self._responses = cast(IO[bytes], self._process.stdout)
        self._last_lines: collections.deque[str] = collections.deque(maxlen=QUOTED_LINES)
        self._heartbeats: dict[int, Callable[[], None]] = {}
        self.save_failure: MurmurationError | None = None
        self._closing = threading.RLock()
        self._forwarder = threading.Thread(target=self._forward_log, name="murmuration", daemon=True)
        self._forwarder.start()
        _running.add(self)

    @property
    def pid(self) -> int:
        return self._process.pid

    def send(self, op: str, **fields: Any) -> None:
        """Sends a request without waiting for its response."""
        # If the peer has exited, `receive` reports why. Windows reports a broken pipe as EINVAL.
        with contextlib.suppress(OSError):
            self._requests.write(json.dumps({"op": op, **fields}).encode() + b"\n")
            self._requests.flush()

    def receive(self) -> dict[str, Any]:
        """Returns the response to the oldest unanswered request."""
        while "waiting" in (response := self._read()):
            self.heartbeat()
        if "error" in response:
            raise _error_of(response)
        return response

    def request(self, op: str, **fields: Any) -> dict[str, Any]:
        self.send(op, **fields)
        return self.receive()

    @contextlib.contextmanager
    def beating(self, on_heartbeat: Callable[[], None]) -> Iterator[None]:
        """Calls a function about once per second while this thread waits for the peer of a process group."""
        self._heartbeats[threading.get_ident()] = on_heartbeat
        try:
            yield
        finally:
            del self._heartbeats[threading.get_ident()]

    def heartbeat(self) -> None:
        self._heartbeats.get(threading.get_ident(), lambda: None)()

    def interrupt(self) -> None:
        """Ends the waits of the current evaluation. A signal handler may call this."""
        # On Windows, the signal would kill the process.
        if os.name != "nt" and self in _running:
            self._process.terminate()

    def close(self, reason: str) -> None:
        """Makes the peer leave the swarm and waits for it to exit. A timeout or a second Ctrl-C kills it."""
        with self._closing:
            if self in _running:
                _running.remove(self)
                self.send("leave", reason=reason)
                self._wait_for_exit()

    def _wait_for_exit(self) -> None:
        try:
            with contextlib.suppress(OSError):
                self._requests.close()
            with contextlib.suppress(subprocess.TimeoutExpired):
                self._process.wait(EXIT_TIMEOUT_SECONDS)
        finally:
            self._process.kill()
            self._process.wait()
            self._forwarder.join()
            self._read_save_failure()
            self._responses.close()

    def _read_save_failure(self) -> None:
        """The last response of a peer that has left says if it could not write its last checkpoint."""
        if self._process.returncode == 0:
            for response in map(json.loads, self._responses.readlines()[-1:]):
                if "error" in response and response["error"]["failure"]["code"] == "SAVE_FAILED":
                    self.save_failure = _error_of(response)

    def disown(self) -> None:
        """Releases the peer's input in a forked process, such as a data loader, which would otherwise keep it alive."""
        with open(os.devnull, "wb") as null:
            os.dup2(null.fileno(), self._requests.fileno())

    def _read(self) -> dict[str, Any]:
        line = self._responses.readline()
        if not line.endswith(b"\n"):
            raise self._exit_error()
        message: dict[str, Any] = json.loads(line)
        return message

    def _forward_log(self) -> None:
        with cast(IO[bytes], self._process.stderr) as stream:
            for raw in stream:
                # The stack trace of a crash quotes the bundle, whose lines are very long.
                line = raw.decode(errors="replace").strip()[:1000]
                if line.startswith("info: "):
                    info(line.removeprefix("info: "))
                else:
                    self._last_lines.append(line.removeprefix("warning: "))
                    warn(self._last_lines[-1])

    def _exit_error(self) -> MurmurationError:
        self.close("its output has ended")
        status = self._process.returncode
        message = f"the peer process exited with status {status}"
        if status < 0:
            message = f"the peer process was killed by {signal.Signals(-status).name}"
        if status == -9:
            message += "; check whether the machine ran out of memory"
        if self._last_lines:
            message += ". Its last output was:\n" + "\n".join(self._last_lines)
        return MurmurationError("PEER_FAILED", message)


def _error_of(response: dict[str, Any]) -> MurmurationError:
    return MurmurationError(response["error"]["failure"]["code"], with_python_names(response["error"]["message"]))


def _disown_all() -> None:
    while _running:
        _running.pop().disown()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_disown_all)
