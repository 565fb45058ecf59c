# shellcheck shell=bash
# The qualification of a release: the long kill loops and job lives, with counts that together fit in an hour on two cores.

qualify:files() { rounds=40 terms=10 long:kill; }
qualify:s3() { rounds=12 long:kill-s3; }
qualify:hdfs() { rounds=4 long:kill-hdfs; }
qualify:webhdfs() { rounds=4 long:kill-webhdfs; }
qualify:cloud() { kills=20 long:kill-cloud; }
qualify:sftp() { kills=20 long:kill-sftp; }
qualify:names() { kills=15 long:kill-names; }
qualify:iceberg() { kills=10 long:kill-iceberg; }
qualify:postgres() { kills=30 long:kill-postgres-sink; }
qualify:kafka() { kills=20 long:kill-kafka; }
qualify:upsert-postgres() { kills=20 long:kill-upsert-postgres; }
qualify:upsert-mariadb() { kills=20 long:kill-upsert-mariadb; }
qualify:sqlite() { kills=20 long:kill-sqlite; }
qualify:redis() { kills=20 long:kill-redis; }
qualify:cassandra() { kills=20 long:kill-cassandra; }
qualify:key-ranges() { kills=20 long:kill-key-ranges; }
qualify:tables() { kills=10 long:kill-tables; }
qualify:changes() { kills=30 long:kill-changes; }
qualify:binlog() { kills=15 long:kill-binlog-mysql; }
qualify:temporal() { kills=15 long:kill-temporal; }

qualify:life() { lives=200 long:life; }
qualify:life-cursor() { lives=200 long:life-cursor; }
qualify:life-tables() { lives=400 long:life-tables; }
qualify:life-s3() { lives=15 long:life-s3; }
qualify:life-postgres() { lives=15 long:life-postgres; }
qualify:life-iceberg() { lives=10 long:life-iceberg; }
qualify:life-released() { lives=15 long:life-released; }
