"""Checks Iceberg tables with Spark and Trino. Run it with scripts/test --long spark-iceberg.

Expected results are computed in Python from the input rows, or by Spark from its own files.
"""

import argparse
import os
import sys
import time
import traceback
from pathlib import Path

import changes
import mirrors
import partitions
import queries
import repair
from lake import Lake
from spark import start_spark

CHECKS = [
    queries.filters,
    queries.aggregates,
    queries.deletes,
    queries.unreadable_types,
    changes.widening,
    changes.maintenance,
    changes.merged_manifests,
    mirrors.changelogs,
    mirrors.row_lineage,
    partitions.transforms,
    partitions.field_names,
    repair.repair,
]


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    for name in ("--binary", "--release", "--jar", "--work"):
        parser.add_argument(name, required=True, type=Path)
    parser.add_argument("--checks", default="")
    args = parser.parse_args()
    known = {check.__name__: check for check in CHECKS}
    checks = [known[name] for name in args.checks.split() or known]
    catalog = "http://" + os.environ["CLINKCTL_TEST_ICEBERG"]
    settings = {
        "spark.driver.extraClassPath": str(args.jar),
        "spark.sql.extensions": "org.apache.iceberg.spark.extensions.IcebergSparkSessionExtensions",
        "spark.sql.catalog.lake": "org.apache.iceberg.spark.SparkCatalog",
        "spark.sql.catalog.lake.type": "rest",
        "spark.sql.catalog.lake.uri": catalog,
        "spark.sql.catalog.lake.cache-enabled": "false",
        "spark.sql.defaultCatalog": "lake",
        # For many small queries.
        "spark.sql.shuffle.partitions": "1",
        "spark.sql.adaptive.enabled": "false",
        "spark.sql.codegen.wholeStage": "false",
        "spark.sql.codegen.factoryMode": "NO_CODEGEN",
    }
    failures = 0
    with start_spark(args.work, settings) as spark:
        spark.sql("CREATE NAMESPACE IF NOT EXISTS s")
        for check in checks:
            for version in (2, 3):
                start, result = time.monotonic(), "ok  "
                try:
                    check(Lake(spark, catalog, version, args.binary, args.release, args.work))
                except Exception:  # noqa: BLE001 (pyspark and py4j errors share no other base class)
                    print(traceback.format_exc()[:5000])
                    failures, result = failures + 1, "FAIL"
                print(f"{result}  {check.__name__}, format version {version} ({time.monotonic() - start:.0f} s)", flush=True)
    return 1 if failures else 0


if __name__ == "__main__":
    sys.exit(main())
