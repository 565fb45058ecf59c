"""Uploads of one text file to servers on loopback."""

import filecmp
import json
import os
import shutil
from collections.abc import Callable, Iterator
from pathlib import Path

from ..datasets import journal_times, text_file, write_lines
from ..harness import OURS, RUN, Bench, data_files
from ..programs import Command, Packages, run, version
from ..results import Row, versus
from .files import ONE_FILE


def holds(directory: Path, source: Path) -> bool:
    files = data_files(directory)
    return len(files) == 1 and filecmp.cmp(source, files[0], shallow=False)


def small_files(b: Bench, store: str, flags: list[str], published: Callable[[], int]) -> Row:
    """Exports one file per row, and reads the duration of the commit from the journal."""
    count = b.size(1000)
    source = write_lines(b.work / "rows.txt", (f"row {i}" for i in range(count)))
    samples = b.compare({OURS: b.export("--from", source, "--from-format=lines", "--checkpoint-rows=1", *flags)}, lambda _: published() == count, 1)
    times = journal_times(b.state.glob("*/*/journal"))
    return Row(f"{count:,} small files to {store}", samples[OURS], note=f"The commit takes {times['finished'] - times['decided']:.1f} s")


def start_s3(b: Bench) -> Path:
    """Starts versitygw, points measured commands at it, and returns the directory of the bucket named bench."""
    server = b.server("versitygw")
    b.env |= {"AWS_ENDPOINT_URL": server["S3"], "AWS_DEFAULT_REGION": "us-east-1"}
    b.env |= {"AWS_ACCESS_KEY_ID": server["S3_ACCESS_KEY"], "AWS_SECRET_ACCESS_KEY": server["S3_SECRET_KEY"]}
    bucket = Path(server["S3_DATA"], "bench")
    bucket.mkdir()
    return bucket


def s3(b: Bench) -> Iterator[Row]:
    """With a custom endpoint, clinkctl's default is checksum: none."""
    packages = Packages("awscli==1.46.3", "boto3==1.45.14", "s5cmd==0.3.3")
    bucket, mib = start_s3(b), b.size(512)
    source, endpoint, target = text_file(b, mib), b.env["AWS_ENDPOINT_URL"], f"s3://bench/out/{RUN}"
    upload = f"import boto3; boto3.client('s3', endpoint_url='{endpoint}').upload_file('{source}', 'bench', 'out/{RUN}')"
    s5cmd = packages.bin / "s5cmd"
    tools: dict[str, Command] = {
        OURS: b.export("--from", source, "--from-format=lines", "--to", target, "--checkpoint-bytes=2GiB"),
        f"s5cmd {version(s5cmd, 'version')}": [s5cmd, "--endpoint-url", endpoint, "cp", source, target],
        packages.label("awscli"): [packages.bin / "aws", "--endpoint-url", endpoint, "s3", "cp", "--no-progress", source, target],
        packages.label("boto3"): [packages.python, "-c", upload],
    }
    samples = b.compare(tools, lambda _: holds(bucket / "out", source), 5, warm_up=True, before_run=lambda: shutil.rmtree(bucket / "out", ignore_errors=True))
    yield versus(f"Text to S3 (versitygw), {mib:,} MiB", samples, headline="Upload to S3")
    yield small_files(b, "S3", [f"--to=s3://bench/{RUN}"], lambda: len(data_files(bucket / b.run_id)))


def sftp(b: Bench) -> Iterator[Row]:
    """Every tool logs in, syncs the file and renames it."""
    server, mib = b.server("sftp"), b.size(1024)
    account, home, source = server["SFTP_OPENSSH"], Path(server["SFTP_DIR"]), text_file(b, mib)
    inbox, identity = home / "files/inbox", shutil.copy(home / "id_ed25519", b.work)
    hosts = write_lines(b.work / "hosts", [f"[127.0.0.1]:{account.split(':')[1]} {(home / 'host_ed25519.pub').read_text()}"])
    batch = write_lines(b.work / "batch", [f"put {source} inbox/.tmp", "rename inbox/.tmp inbox/orders.csv"])
    peer, name = ["sftp", "-f", "-F", os.devnull, "-i", identity, f"-oUserKnownHostsFile={hosts}", "-b", batch], f"`sftp -f` {version('ssh', '-V')}"
    login = [f"--set=sinks.0.sftp.key_file={identity}", f"--set=sinks.0.sftp.known_hosts={hosts}"]
    tools = {
        OURS: b.export("--from", source, "--no-header", "--to", f"sftp://{account}/~/inbox/orders.csv", *login),
        name: [*peer, f"sftp://{account}"],
        f"{name} with AES-GCM": [*peer, "-c", "aes128-gcm@openssh.com", f"sftp://{account}"],
    }

    def empty() -> None:
        shutil.rmtree(inbox, ignore_errors=True)
        inbox.mkdir()
        inbox.chmod(0o777)

    yield versus(f"CSV to SFTP (OpenSSH), {mib:,} MiB", b.compare(tools, lambda _: holds(inbox, source), 3, before_run=empty))


def hdfs(b: Bench) -> Iterator[Row]:
    """The server needs 4 s of CPU per GiB, so it has one core and the client another, as on two machines."""
    cores = sorted(os.sched_getaffinity(0))
    on_server, on_client = (["taskset", "-c", str(core)] for core in (cores[0], cores[-1]))
    host, mib = b.server("hdfs", on_server)["WEBHDFS"], b.size(1024)
    source, user = text_file(b, mib), "--set=sinks.0.webhdfs.user=root"

    def url(path: str, operation: str) -> str:
        return f"http://{host}/webhdfs/v1/{path}?user.name=root&op={operation}"

    def files(directory: str) -> list[str]:
        listed = json.loads(run("curl", "-fsS", url(directory, "LISTSTATUS")))["FileStatuses"]["FileStatus"]
        return [f"{directory}/{file['pathSuffix']}" for file in listed if file["pathSuffix"][0] not in "._"]

    def correct(_: str) -> bool:
        for i, file in enumerate(files("bench")):
            run("curl", "-fsSL", "-o", b.out / str(i), url(file, "OPEN"))
        return holds(b.out, source)

    def empty() -> None:
        for file in files("bench"):
            run("curl", "-fsS", "-XDELETE", url(file, "DELETE"))

    run("curl", "-fsS", "-XPUT", url("bench", "MKDIRS"))
    put = """curl -fsS -T "$1" "$(curl -fsS -XPUT -w '%{redirect_url}' "$0")" """
    tools: dict[str, Command] = {
        OURS: [*on_client, *b.export("--from", source, "--no-header", "--format=lines", f"--to=webhdfs://{host}/bench", user, ONE_FILE)],
        f"`curl` {version('curl', '-V')}": [*on_client, "sh", "-c", put, url("bench/curl", f"CREATE&createflag=CREATE,SYNC_BLOCK&blocksize={128 << 20}"), source],
    }
    yield versus(f"Text to WebHDFS, {mib:,} MiB", b.compare(tools, correct, 5, warm_up=True, before_run=empty), note="Client and server have one core each")
    yield small_files(b, "WebHDFS", [f"--to=webhdfs://{host}/{RUN}", user], lambda: len(files(b.run_id)))
