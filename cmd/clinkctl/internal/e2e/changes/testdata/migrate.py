"""Applies the next of Wagtail's migrations for each line of input, to the database in the PG* variables.

It answers with the migration's name, or with "failed" if that has been rolled back, and exits after the last.
"""

import os
import sys

import django
from django.conf import settings
from django.db import connection
from django.db.migrations.executor import MigrationExecutor

APPS = ["django.contrib.contenttypes", "django.contrib.auth", "django.contrib.sessions", "django.contrib.postgres", "taggit", "wagtail"]
PARTS = ["admin", "users", "images", "documents", "search", "embeds", "contrib.forms", "contrib.redirects", "contrib.search_promotions"]


def main() -> None:
    database = {"ENGINE": "django.db.backends.postgresql", "NAME": os.environ["PGDATABASE"]}
    settings.configure(SECRET_KEY="test", STATIC_URL="/static/", INSTALLED_APPS=APPS + ["wagtail." + part for part in PARTS], DATABASES={"default": database})
    django.setup()
    executor = MigrationExecutor(connection)
    executor.recorder.ensure_schema()
    state = executor.loader.project_state([])
    for migration, _ in executor.migration_plan(executor.loader.graph.leaf_nodes()):
        while sys.stdin.readline():
            try:
                state = executor.apply_migration(state.clone(), migration)
            except Exception as error:  # noqa: BLE001 - a data migration can fail in any way
                print("failed", repr(error)[:200], flush=True)
            else:
                print(migration, flush=True)
                break


if __name__ == "__main__":
    main()
