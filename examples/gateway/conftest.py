"""A real, empty Atomicraft server for each test. Copy this file to your own tests."""

import json
import os
import shlex
import subprocess
import time
from collections.abc import Iterator
from pathlib import Path

import pytest


@pytest.fixture
def atomic_url(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[str]:
    """Starts $ATOMIC_SERVER, by default `atomic-server`, on free ports, and sets $ATOMIC_URL."""
    command = shlex.split(os.environ.get("ATOMIC_SERVER", "atomic-server"))
    flags = ["--port=0", "--log-format=json", f"--stop-with-parent={os.getpid()}"]
    log = tmp_path / "atomic-server.log"
    with (
        log.open("w") as output,
        subprocess.Popen(command + flags, stdout=output, stderr=output) as server,
    ):
        try:
            # A client's first call waits until the server is ready.
            url = f"atomicraft://127.0.0.1:{wait_for_port(server, log)}"
            monkeypatch.setenv("ATOMIC_URL", url)
            yield url
        finally:
            server.terminate()  # The server deletes its data.


def wait_for_port(server: subprocess.Popen[bytes], log: Path) -> int:
    deadline = time.monotonic() + 60
    while server.poll() is None and time.monotonic() < deadline:
        for line in log.read_text().splitlines(keepends=True):
            if '"serving"' in line and line.endswith("\n"):
                return int(json.loads(line)["port"])
        time.sleep(0.02)
    pytest.fail(f"atomic-server did not start:\n{log.read_text()}")
