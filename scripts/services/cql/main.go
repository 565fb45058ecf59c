// Command cql runs statements on the test Cassandra server, whose jars include no cqlsh, and prints
// their rows. With -load, it is the baseline of the upsert benchmark: a plain concurrent driver loop.
package main

import (
	"cmp"
	"encoding/csv"
	"flag"
	"fmt"
	"io"
	"log"
	"os"
	"sync"
	"time"

	gocql "github.com/apache/cassandra-gocql-driver/v2"
	"gopkg.in/inf.v0"
)

func main() {
	address := flag.String("address", os.Getenv("CLINKCTL_TEST_CASSANDRA"), "HOST:PORT")
	user := flag.String("user", "clink", "role")
	password := flag.String("password", "test-secret", "its password")
	file := flag.String("load", "", "the benchmark's CSV file, to insert into shop.bench")
	flag.Parse()
	if *address == "" {
		log.Fatal("no server; set CLINKCTL_TEST_CASSANDRA or -address")
	}
	cluster := gocql.NewCluster(*address)
	cluster.Authenticator = gocql.PasswordAuthenticator{Username: *user, Password: *password}
	cluster.Timeout = time.Minute
	cluster.ProtoVersion = 4
	cluster.Metadata.CacheMode = gocql.Disabled
	session, err := cluster.CreateSession()
	check(err)
	defer session.Close()
	for _, statement := range flag.Args() {
		rows := session.Query(statement).Iter()
		for row := map[string]any{}; rows.MapScan(row); clear(row) {
			fmt.Println(cmp.Or(row["[json]"], any(row)))
		}
		check(rows.Close())
	}
	if *file != "" {
		load(session, *file)
	}
}

func load(session *gocql.Session, name string) {
	file, err := os.Open(name)
	check(err)
	defer file.Close()
	rows := make(chan []string, 1024)
	var workers sync.WaitGroup
	for range 128 {
		workers.Go(func() {
			for row := range rows {
				balance, _ := new(inf.Dec).SetString(row[3])
				updated, err := time.Parse(time.DateTime, row[4])
				check(err)
				check(session.Query("INSERT INTO shop.bench (id, name, email, balance, updated) VALUES (?, ?, ?, ?, ?)",
					row[0], row[1], row[2], balance, updated).Exec())
			}
		})
	}
	reader := csv.NewReader(file)
	_, err = reader.Read() // the header
	check(err)
	for row, err := reader.Read(); err != io.EOF; row, err = reader.Read() {
		check(err)
		rows <- row
	}
	close(rows)
	workers.Wait()
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
