"""Encryption with OpenPGP."""

import filecmp
import shlex
from collections.abc import Iterator

from ..datasets import text_file
from ..harness import OURS, Bench
from ..programs import Command, run, version
from ..results import Row, versus


def encrypt(b: Bench) -> Iterator[Row]:
    """Both tools sign with and encrypt to one Curve25519 key."""
    mib, home = b.size(512), b.work / "gnupg"
    source, target, key, plain = text_file(b, mib), b.out / "orders.csv.pgp", b.work / "key.asc", b.work / "decrypted"
    home.mkdir(mode=0o700)
    gpg = ["gpg", "--homedir", str(home), "--batch", "--yes", "--quiet"]
    b.callback(run, "gpgconf", "--homedir", home, "--kill", "all")
    run(*gpg, "--passphrase=", "--quick-generate-key", "bench@example.com", "future-default", "default", "never")
    run(*gpg, "--armor", "--output", key, "--export-secret-keys")
    stream = shlex.join([str(b.binary(full=False)), "run", "--from", str(source), "--no-header", "--to", "-"])
    sign = shlex.join([*gpg, "-z", "0", "--sign", "--encrypt", "--recipient=bench@example.com", "--output", str(target)])
    tools: dict[str, Command] = {
        OURS: b.export("--from", source, "--no-header", "--to", target, f"--set=sinks.0.pgp.encrypt_to={key}", f"--set=sinks.0.pgp.sign_with={key}"),
        f"`--to -` piped to GnuPG {version('gpg', '--version')}": ["sh", "-c", f"mkdir -p {b.out} && {stream} | {sign}"],
    }

    def decrypts(_: str) -> bool:
        run(*gpg, "--output", plain, "--decrypt", target)
        return filecmp.cmp(source, plain, shallow=False)

    yield versus(f"CSV, signed and encrypted, {mib:,} MiB", b.compare(tools, decrypts, 5, warm_up=True))
