#!/usr/bin/env python3
"""Prints a collection's documents in the first run, and its changes in later ones, as NDJSON.

    from-mongodb.py DATABASE COLLECTION

The server's URL is in the variable MONGODB_URL. The bookmark is a resume token. Needs pymongo.
"""

import os
import sys
from pathlib import Path
from typing import Any, NoReturn

from bson import ObjectId, json_util
from pymongo import MongoClient
from pymongo.errors import OperationFailure

HISTORY_LOST = (280, 286)  # ChangeStreamFatalError and ChangeStreamHistoryLost


def print_row(key: Any, document: Any) -> None:
    """Prints an upsert, or a delete if there is no document. Quotes keep the ID "1" apart from 1."""
    kind = "delete" if document is None else "update_after"
    text = str(key) if isinstance(key, ObjectId) else json_util.dumps(key)
    print(json_util.dumps({"__row_kind": kind, "id": text, "document": document}))


def cannot_continue(reason: str) -> NoReturn:
    sys.exit(
        f"from-mongodb.py: {reason}. To copy the collection again, empty the destination"
        " and move the bookmark with clinkctl position JOB --move-to beginning"
    )


def copy(collection: Any) -> Any:
    """Prints every document, and returns a cluster time from before the copy."""
    with collection.database.client.start_session(causal_consistency=True) as session:
        collection.find_one(session=session)
        began = session.operation_time
        for document in collection.find(session=session):
            print_row(document["_id"], document)
    return began


def follow(collection: Any, **start: Any) -> Any:
    """Prints the changes up to the present, and returns the resume token that follows them."""
    now = collection.database.command("ping")["operationTime"]
    with collection.watch(full_document="updateLookup", max_await_time_ms=200, **start) as stream:
        while change := stream.try_next():
            if change["operationType"] not in ("insert", "update", "replace", "delete"):
                cannot_continue(f"the change stream has ended with the event {change['operationType']}")
            print_row(change["documentKey"]["_id"], change.get("fullDocument"))
            if change["clusterTime"] > now:  # a busy collection never runs out of changes
                break
        return stream.resume_token


def main(database: str, name: str) -> None:
    # A majority read returns nothing that a failover could roll back.
    client: Any = MongoClient(os.environ["MONGODB_URL"], readConcernLevel="majority", datetime_conversion="DATETIME_AUTO")
    collection = client[database][name]
    bookmark = os.environ["CLINKCTL_VAR_BOOKMARK"]

    if "operationTime" not in client.admin.command("ping"):
        sys.exit("from-mongodb.py: change streams need a replica set, which may have a single member")
    if not bookmark and not client[database].list_collection_names(filter={"name": name}):
        sys.exit(f"from-mongodb.py: there is no collection {name} in {database}")

    try:
        if bookmark:
            token = follow(collection, resume_after=json_util.loads(bookmark))
        else:
            token = follow(collection, start_at_operation_time=copy(collection))
    except OperationFailure as error:
        if error.code in HISTORY_LOST:
            cannot_continue("the oplog no longer has the bookmark")
        raise

    Path(os.environ["CLINKCTL_VAR_BOOKMARK_FILE"]).write_text(json_util.dumps(token))


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    main(*sys.argv[1:])
