"""Runs, builds and installs programs."""

import os
import re
import subprocess
import tempfile
from collections.abc import Sequence
from pathlib import Path
from typing import Any

ROOT = Path(__file__).resolve().parents[2]
PEERS = Path(__file__).parent / "peers"

Command = Sequence[str | Path]


class Failure(Exception):
    """A command failed, its output is wrong or it exceeded a memory bound."""


def isolate_environment() -> None:
    """Turns telemetry off, and keeps the user's settings and cloud credentials from every tool."""
    for name in list(os.environ):
        if name.startswith(("AWS_", "CLINKCTL_", "PG", "PYTHONPATH")) and name not in ("CLINKCTL_TEST_CACHE", "CLINKCTL_TEST_DATA"):
            del os.environ[name]
    os.environ.update(
        AWS_CONFIG_FILE=os.devnull,
        AWS_SHARED_CREDENTIALS_FILE=os.devnull,
        AWS_EC2_METADATA_DISABLED="true",
        INGESTR_DISABLE_TELEMETRY="true",
        RUNTIME__DLTHUB_TELEMETRY="false",
        TZ="UTC",
    )


def run(*command: str | Path, **options: Any) -> str:
    """Returns a command's standard output, without surrounding white space."""
    options = {"stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE, "stderr": subprocess.PIPE} | options
    done = subprocess.run(command, text=True, check=False, **options)
    if done.returncode:
        raise Failure(f"{command[0]} exited with code {done.returncode}: {done.stderr[-2000:]}")
    return (done.stdout or "").strip()


def version(*command: str | Path) -> str:
    """Returns the first version number that a command prints."""
    return str(re.findall(r"\d+(?:\.\d+)+", run(*command, stderr=subprocess.STDOUT))[0])


def with_input(file: Path, *command: str | Path) -> Command:
    return ["sh", "-c", 'exec "$@" <"$0"', file, *command]


def build(target: Path, package: str, tags: str = "") -> Path:
    """Builds a Go program with the flags of a release, unless it exists."""
    if not target.exists():
        flags = ["-trimpath", "-ldflags=-s -w", f"-tags={tags}"]
        run("go", "build", *flags, "-o", target, package, cwd=ROOT, env=os.environ | {"CGO_ENABLED": "0"})
    return target


def _with_test_tools(script: str, *arguments: str) -> str:
    return run("bash", "-ec", f". scripts/test.d/tools.sh; {script}", "bash", *arguments, cwd=ROOT)


def need(command: str, package: str) -> None:
    """Installs a Debian package unless the command exists."""
    _with_test_tools('need "$@"', command, package)


class Packages:
    """A cached virtual environment with pinned packages from PyPI."""

    def __init__(self, *pins: str) -> None:
        self.versions = {re.split(r"[\[=]", pin)[0]: pin.split("==")[1] for pin in pins}
        with tempfile.NamedTemporaryFile("w") as requirements:
            print(*pins, sep="\n", file=requirements, flush=True)
            self.python = Path(_with_test_tools('use_python "$1" >&2; echo "$CLINKCTL_TEST_PYTHON"', requirements.name))
        self.bin = self.python.parent

    def label(self, name: str) -> str:
        """Returns a package's name with its version."""
        return f"{name} {self.versions[name.lower()]}"
