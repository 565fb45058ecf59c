// Package production holds the one list of the backends and formats that clinkctl ships with.
package production

import (
	"crypto/rand"
	"os"
	"time"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/wiring"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/format/csv"
	"github.com/clinkctl/clinkctl/format/lines"
	"github.com/clinkctl/clinkctl/format/ndjson"
	"github.com/clinkctl/clinkctl/format/parquet"
	"github.com/clinkctl/clinkctl/internal/retry"
	"github.com/clinkctl/clinkctl/internal/text/xlsx"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/pipeline/source/duckdb"
	"github.com/clinkctl/clinkctl/pipeline/source/mysql"
	"github.com/clinkctl/clinkctl/pipeline/source/postgres"
	"github.com/clinkctl/clinkctl/pipeline/source/sqlite"
	"github.com/clinkctl/clinkctl/pipeline/source/stream"
	"github.com/clinkctl/clinkctl/runstate/vfs"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/cassandra"
	"github.com/clinkctl/clinkctl/stage/file"
	"github.com/clinkctl/clinkctl/stage/hdfs"
	"github.com/clinkctl/clinkctl/stage/kafka"
	mysqlsink "github.com/clinkctl/clinkctl/stage/mysql"
	pgsink "github.com/clinkctl/clinkctl/stage/postgres"
	"github.com/clinkctl/clinkctl/stage/redis"
	"github.com/clinkctl/clinkctl/stage/s3"
	"github.com/clinkctl/clinkctl/stage/sftp"
	sqlitesink "github.com/clinkctl/clinkctl/stage/sqlite"
	"github.com/clinkctl/clinkctl/stage/webhdfs"
)

// Wiring returns the wiring of the released binary.
func Wiring() wiring.Wiring {
	fsys := vfs.OS()
	w := wiring.Wiring{
		Now:     time.Now,
		Environ: os.Environ,
		FS:      fsys,
		Random:  rand.Reader,
		Backends: []stage.Backend{
			file.Backend(fsys, rand.Reader),
			s3.Backend(s3.Env{Random: rand.Reader, Now: time.Now, Sleep: retry.Sleep}),
			hdfs.Backend(hdfs.Env{Random: rand.Reader, Sleep: retry.Sleep}),
			webhdfs.Backend(webhdfs.Env{Random: rand.Reader, Sleep: retry.Sleep}),
			pgsink.Backend(pgsink.Env{Random: rand.Reader}),
			mysqlsink.Backend(rand.Reader),
			sqlitesink.Backend(rand.Reader),
			cassandra.Backend(rand.Reader),
			redis.Backend(rand.Reader),
			kafka.Backend(rand.Reader),
		},
		Formats: []format.Kind{csv.Kind(), ndjson.Kind(), parquet.Kind(), lines.Kind(), xlsx.Kind()},
	}
	process := stream.Env{Formats: w.Format, Stdin: os.Stdin, Stderr: os.Stderr, Environ: os.Environ}
	w.Connectors = []source.Connector{
		postgres.Connector(),
		mysql.Connector(),
		sqlite.Connector(),
		stream.Pipe(process),
		stream.Command(process),
		duckdb.Connector(duckdb.Env{Sources: func() source.Opener { return w.Sources() }, Formats: w.Format, Host: fsys}),
	}
	addOptional(&w)
	// SFTP can keep its commit records in any other file backend.
	w.Backends = append(w.Backends, sftp.Backend(sftp.Env{Random: rand.Reader, Sleep: retry.Sleep, Others: w.Backends}))
	return w
}
