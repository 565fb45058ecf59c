"""Starts database servers and runs their clients. The user is clink, with the password test-secret."""

import os
import signal
from pathlib import Path

from .harness import Bench
from .programs import Command, run


class Postgres:
    """A server without TLS. The service postgres has fsync off, and postgres-sink has it on."""

    def __init__(self, b: Bench, service: str = "postgres", **env: str) -> None:
        server = b.server(service, (), **env)
        if "POSTGRES_REPLICA" in server:  # it would compete for the CPU
            os.kill(int(Path(server["POSTGRES_DIR"], "replica/postmaster.pid").read_text().split()[0]), signal.SIGQUIT)
        self.url = f"postgresql://clink:test-secret@{server['POSTGRES']}/postgres?sslmode=disable"
        self.bin = Path(server["POSTGRES_CLIENT"]).parent
        self.version = self.sql("SHOW server_version").split()[0]

    def psql(self, *statements: str) -> Command:
        return [self.bin / "psql", "-qAtX", "-v", "ON_ERROR_STOP=1", "-d", self.url, *(f"-c{s}" for s in statements)]

    def sql(self, *statements: str) -> str:
        return run(*self.psql(*statements))

    def digest(self, relation: str) -> str:
        return self.sql(f"SELECT count(*), sum(hashtext(r::text)) FROM {relation} r")


class MySQL:
    """A MySQL or MariaDB server with an empty database named bench."""

    def __init__(self, b: Bench, service: str, tls: bool, **env: str) -> None:
        server = b.server(service, **env)
        host, port = server["MYSQL"].split(":")
        self.replica_port = server["MYSQL_REPLICA"].split(":")[1]
        self.url = f"mysql://clink:test-secret@{host}:{port}/bench" + ("" if tls else "?ssl-mode=DISABLED")
        self.login = ["--no-defaults", "-uclink", "-ptest-secret", "-h", host, "-P", port]
        self.login.append(f"--ssl-ca={server['MYSQL_DIR']}/ca.pem" if tls else "--skip-ssl")
        self.client = [server["MYSQL_CLIENT"], *self.login]
        self.version = run(*self.client, "-NBe", "CREATE DATABASE bench; SELECT version()").split("-")[0]

    def sql(self, statements: str) -> str:
        return run(*self.client, "--local-infile", "-NBe", statements, "bench")
