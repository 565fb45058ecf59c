"""PostgreSQL, MySQL and MariaDB in the upsert benchmark."""

from itertools import islice

from measure import run
from upsert_workload import Target, Workload

VALUES = ["name", "email", "balance", "updated"]
COLUMNS = ", ".join(["id", *VALUES])
OLD = f"INSERT INTO bench ({COLUMNS}) SELECT i * 2, 'old name', concat('old.', 1000000 + i, '@example.com'), 0, '2020-01-01' FROM"


def create(work: Workload, timestamp: str, serial: str) -> str:
    """Returns the statements that replace the table with an empty one."""
    table = f"""DROP TABLE IF EXISTS child, bench;
      CREATE TABLE bench (id bigint PRIMARY KEY, name varchar(40), email varchar(80), balance decimal(12,2), updated {timestamp}"""
    if not work.constraints:
        return table + ");"
    return f"""{table}, number {serial}, UNIQUE (email));
      CREATE TABLE child (id bigint PRIMARY KEY, FOREIGN KEY (id) REFERENCES bench (id) ON DELETE CASCADE);"""


def postgres(server: dict[str, str], work: Workload) -> Target:
    """The baseline is COPY into a temporary table and one INSERT ... ON CONFLICT."""
    url = f"postgres://clink:test-secret@{server['CLINKCTL_TEST_POSTGRES']}/postgres?sslmode=disable"
    psql = [server["CLINKCTL_TEST_POSTGRES_CLIENT"], "-XAt", "-F", " ", "-v", "ON_ERROR_STOP=1", "-d", url, "-c"]
    merge = f"INSERT INTO bench ({COLUMNS}) SELECT * FROM s ON CONFLICT (id) DO UPDATE SET " + ", ".join(f"{c} = excluded.{c}" for c in VALUES)
    return Target(
        ["--to", url, "--table=bench"],
        [*psql, f"CREATE TEMP TABLE s AS SELECT {COLUMNS} FROM bench LIMIT 0", "-c", f"\\copy s from '{work.csv}' csv header", "-c", merge],
        lambda: run(*psql, f"{create(work, 'timestamp', 'bigserial')} {OLD} generate_series(1, {work.count // 2}) i", "-c", "CHECKPOINT"),
        lambda: run(*psql, f"SELECT count(*), sum(hashtext(({COLUMNS})::text)) FILTER (WHERE id % 97 = 0) FROM bench"),
    )


def mysql(server: dict[str, str], work: Workload) -> Target:
    """The baseline is a prepared file of statements with 1,000 rows each. Both tools use TLS."""
    address, script = server["CLINKCTL_TEST_MYSQL"], f"{work.directory}/rows.sql"
    host, port = address.split(":")
    client = [server["CLINKCTL_TEST_MYSQL_CLIENT"], "--no-defaults", "-uclink", "-ptest-secret", "-h", host, "-P", port]
    client += [f"--ssl-ca={server['CLINKCTL_TEST_MYSQL_DIR']}/ca.pem", "-NBe"]
    digits = ",".join(f"({i})" for i in range(1000))
    run(*client, f"CREATE DATABASE bench; USE bench; CREATE TABLE n (v int PRIMARY KEY); INSERT INTO n VALUES {digits}")
    half = work.count // 2
    series = f"""(SELECT a.v * 1000000 + b.v * 1000 + c.v + 1 i FROM n a, n b, n c
      WHERE a.v <= {half // 1000000} AND b.v <= {half // 1000}) s WHERE i <= {half} ORDER BY i"""
    rows, updates = work.rows(), ", ".join(f"{c} = VALUES({c})" for c in VALUES)
    with open(script, "w") as f:
        while values := ",".join("({},'{}','{}',{},'{}')".format(*row) for row in islice(rows, 1000)):
            f.write(f"INSERT INTO bench.bench ({COLUMNS}) VALUES {values} ON DUPLICATE KEY UPDATE {updates};\n")
    return Target(
        ["--to", f"mysql://clink:test-secret@{address}/bench", "--table=bench"],
        ["sh", "-c", 'exec "$@" <"$0"', script, *client[:-1]],
        lambda: run(*client, f"USE bench; {create(work, 'datetime', 'bigint AUTO_INCREMENT UNIQUE')} {OLD} {series}"),
        lambda: run(*client, f"SELECT count(*), sum(crc32(concat_ws(',', id, {', '.join(VALUES)}))) FROM bench.bench"),
    )


def mariadb(server: dict[str, str], work: Workload) -> Target:
    return mysql(server, work)


TARGETS = [postgres, mysql, mariadb]
