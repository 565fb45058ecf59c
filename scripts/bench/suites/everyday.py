"""Jobs as users type them: to a directory, with inferred types and default checkpoints."""

from functools import partial

from ..inputs import (
    contacts,
    damaged,
    european,
    generated,
    rewritten,
    shipments,
    sparse,
    utf16,
)
from ..jobs import PARQUET, Job, Output

CSV, TYPED = partial(generated, "csv"), partial(generated, "parquet")
CONTACTS = partial(contacts, "parquet")

READING = [
    Job("CSV to Parquet, beside DuckDB's defaults", CSV, output=Output(PARQUET.flags, "FORMAT parquet", PARQUET.reader)),
    Job("CSV to Parquet, `--on-schema-change evolve`", CSV, flags=("--on-schema-change=evolve",)),
    Job("Gzipped CSV to Parquet", partial(generated, "csv.gz")),
    Job("Zstandard CSV to Parquet", partial(rewritten, "csv.zst", "COMPRESSION zstd")),
    Job("UTF-16 CSV to Parquet", utf16),
    Job("CSV with semicolons, decimal commas and `%d.%m.%Y` to Parquet", european),
    Job("Parquet to Parquet, a filter that keeps a fifth", TYPED, where="qty <= 10"),
    Job("Parquet to Parquet, a range that keeps a twentieth", TYPED, where="id BETWEEN {first} AND {last}"),
]

FLATTENED = (
    "shipment, created, recipient.name AS name, recipient.place.country AS country, route[1] AS depot, "
    "len(parcels) AS parcel_count, parcels[1].kilos AS kilos, fee"
)
JSON = [
    Job("Nested NDJSON to Parquet", partial(shipments, "ndjson")),
    Job("Nested NDJSON to Parquet, flattened by `--select`", partial(shipments, "ndjson"), select=FLATTENED),
    Job("A nested JSON array to Parquet", partial(shipments, "json")),
    Job("A flat JSON array to Parquet", partial(rewritten, "json", "FORMAT json, ARRAY")),
    Job("NDJSON with 8 of 150 keys to Parquet", sparse, rows=500_000),
    Job("NDJSON with 500 keys to Parquet", partial(generated, "ndjson", table="wide"), rows=30_000),
]

READ_CSV = "read_csv({files}, header=true, auto_detect=false, columns={types}, compression='%s')"
READ_JSON = "read_json({files}, format='%s', columns={types})"
NDJSON = Output(("--format=ndjson",), "FORMAT json", READ_JSON % "newline_delimited")
WRITING = [
    Job("Parquet to gzipped CSV", TYPED, output=Output(("--format=csv", "--output-compression=gzip"), "FORMAT csv, COMPRESSION gzip", READ_CSV % "gzip")),
    Job("Parquet to Zstandard CSV", TYPED, output=Output(("--format=csv", "--output-compression=zstd"), "FORMAT csv, COMPRESSION zstd", READ_CSV % "zstd")),
    Job("Parquet to a JSON array", TYPED, output=Output(("--format=json",), "FORMAT json, ARRAY", READ_JSON % "array")),
    Job("Nested Parquet to NDJSON", partial(shipments, "parquet"), output=NDJSON),
    Job("Nested Parquet to Parquet, with a filter", partial(shipments, "parquet"), where="status <> 'returned'"),
    Job("Nested NDJSON to NDJSON, with a filter", partial(shipments, "ndjson"), where="status <> 'returned'", output=NDJSON),
]

PARTITIONS = [
    Job("CSV to Parquet, unsorted, by month", CSV, flags=("--partition-by=month(ship_date)",), partition="date_trunc('month', ship_date)::DATE"),
    Job("CSV to Parquet, unsorted, by day", CSV, flags=("--partition-by=day(ship_date)",), partition="ship_date", rows=200_000),
]

CHECKS = {"sum(price * qty)": "> 0", "count(*) FILTER (WHERE note IS NULL)": "> 0", "min(user_key)": "<> ''", "max(created_at)": "IS NOT NULL"}
GUARDS = [
    Job(
        "CSV to Parquet, with four checks",
        CSV,
        flags=tuple(f"--check={value} {condition}" for value, condition in CHECKS.items()),
        afterwards=f"SELECT {', '.join(CHECKS)} FROM read_parquet('{{out}}/peer')",
    ),
    Job(
        "CSV to Parquet, rejecting a hundredth",
        damaged,
        flags=("--type=qty:int32", "--on-bad-row=reject", "--rejects-to=scratch/rejects/", "--max-rejects=1000000"),
        afterwards="COPY reject_errors TO '{out}/../rejects.json'",
    ),
]

FUNCTIONS = [
    Job(
        "Masking with `sha256`, `regexp_replace` and `upper`, CSV to Parquet",
        partial(contacts, "csv"),
        select=r"id, sha256(email) AS email, regexp_replace(phone, '\d', '#', 'g') AS phone, upper(name) AS name, page, tags",
    ),
    Job(
        "Regular expressions, Parquet to Parquet",
        CONTACTS,
        select=r"id, regexp_extract(page, 'ref=(\w+)', 1) AS ref, regexp_replace(email, '^(.).*@', '\1***@') AS email, "
        r"regexp_replace(phone, '[^0-9]+', '', 'g') AS phone, regexp_matches(email, '^[a-z0-9._]+@[a-z.]+\.(com|org)$') AS valid",
    ),
    Job(
        "Text functions, Parquet to Parquet",
        CONTACTS,
        select="id, lower(trim(name)) AS name, split_part(email, '@', 2) AS domain, lpad(right(phone, 4), 8, '*') AS phone, "
        "replace(page, 'https://', '') AS page, translate(phone, '()- ', '') AS digits, concat_ws('/', substr(name, 2, 3), length(email)) AS code, "
        "printf('%08d', id) AS number, left(md5(email), 2) AS shard",
    ),
    Job(
        "List and JSON functions, Parquet to Parquet",
        CONTACTS,
        select="id, string_split(tags, ',') AS tags, list_contains(string_split(tags, ','), 'vip') AS vip, profile ->> '$.plan' AS plan, "
        "json_extract_string(profile, '$.device.os') AS os, json_array_length(profile, '$.ids') AS ids",
    ),
    Job(
        "Number functions and conditions, Parquet to Parquet",
        TYPED,
        select="id, round(price * (1 - discount) * (1 + tax), 2) AS gross, round(sqrt(abs(score)), 3) AS root, floor(ln(qty) * 10) AS bucket, "
        "power(qty, 2) AS square, mod(part_id, 97) AS shard, greatest(discount, tax) AS rate, coalesce(note, nullif(mode, 'AIR'), 'none') AS label, "
        "CASE WHEN qty > 40 THEN 'large' WHEN qty > 10 THEN 'medium' ELSE 'small' END AS size",
    ),
    Job(
        "Date functions, Parquet to Parquet",
        TYPED,
        select="id, date_trunc('week', created_at) AS week_start, week(ship_date) AS week, date_diff('day', ship_date, created_at) AS days, "
        "strftime(created_at, '%d.%m.%Y %H:%M') AS shown, ship_date + INTERVAL 1 MONTH AS due, last_day(ship_date) AS month_end, "
        "time_bucket(INTERVAL 15 MINUTES, created_at) AS slot",
    ),
    Job("Time zones, Parquet to Parquet", TYPED, select="id, (created_at AT TIME ZONE 'UTC') AT TIME ZONE 'Europe/Berlin' AS berlin"),
    Job(
        "Casts and `strptime`, Parquet to Parquet",
        CONTACTS,
        select="id, strptime(seen, '%d %b %Y at %H:%M') AS seen, CAST(right(phone, 4) AS INTEGER) AS line, "
        "TRY_CAST(left(email, 2) AS DECIMAL(4,1)) AS prefix, CAST(id * 0.25 AS VARCHAR) AS quarter",
    ),
]
