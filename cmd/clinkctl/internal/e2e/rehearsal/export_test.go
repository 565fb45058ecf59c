//go:build integration && long && linux

package rehearsal_test

import (
	"bytes"
	"crypto/sha512"
	"database/sql"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"strconv"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/sts"
	"github.com/parquet-go/parquet-go"
)

const exportJob = `source: {path: "env:SOURCE", tables: "*", consistency: range}
sinks: [{to: "s3://%s/shop/dt={key}/{table}/", format: parquet}]
state: sink
on_schema_change: follow
checkpoint: {bytes: %d}
`

// exportPolicy is that of the manual: it allows nothing outside one prefix of a bucket.
const exportPolicy = `{"Version": "2012-10-17", "Statement": [
	{"Effect": "Allow", "Action": "s3:ListBucket", "Resource": "arn:aws:s3:::%s", "Condition": {"StringLike": {"s3:prefix": "shop/*"}}},
	{"Effect": "Allow", "Resource": "arn:aws:s3:::%[1]s/shop/*",
		"Action": ["s3:GetObject", "s3:PutObject", "s3:DeleteObject", "s3:AbortMultipartUpload", "s3:ListMultipartUploadParts"]}]}`

func TestExportInRanges(t *testing.T) {
	lake := newBucket(t)
	source := newShop(t, postgres, setting(t, "POSTGRES"))

	app := startApplication(source)
	c := newCron(t, app, `clinkctl run "$JOB" --key "$NIGHT"`, fmt.Sprintf(exportJob, lake.name, scaled(128<<20)))
	toSource, toLake := c.connect(source.address), c.connect(strings.TrimPrefix(*lake.config.BaseEndpoint, "http://"))
	c.environ["SOURCE"] = source.jobURL(toSource.Addr)
	c.environ["AWS_ENDPOINT_URL"] = "http://" + toLake.Addr
	lake.addRole(c.environ)

	// The first night loses its host among the small tables, beside migrations, and twice in the large one.
	random := rand.New(rand.NewPCG(*seed, writers))
	c.environ["NIGHT"] = "2026-11-29"
	c.inspect(`clinkctl doctor "$JOB" --key "$NIGHT"`)
	before := source.versions()
	app.deploy(source.ordinaryMigrations(random, 1)...)
	c.loseHostAfter(toLake, 500_000+random.IntN(1_000_000))
	c.awaitMigrations()

	read := toSource.Counts().Bytes
	for range 2 {
		c.loseHostAfter(toSource, largeBytes(random, 25, 40))
		lake.assertEmpty(c.environ["NIGHT"])
	}
	c.awaitSuccess()
	assertResumed(t, toSource.Counts().Bytes-read)
	lake.assertExported(c.environ["NIGHT"], before, source.versions())

	// The second night meets migrations while it reads the large table.
	c.environ["NIGHT"] = "2026-11-30"
	before = source.versions()
	c.loseHostAfter(toSource, largeBytes(random, 25, 40))
	app.deploy(source.ordinaryMigrations(random, 11)...)
	c.awaitSuccess()
	c.awaitMigrations()

	app.stop()
	lake.assertExported(c.environ["NIGHT"], before, source.versions())
	c.inspect(`clinkctl status --check "$JOB" && clinkctl verify "$JOB"`)
	t.Logf("job: %s; application: %s", c, app)
}

// versions has the column version of each table's rows, by ID.
type versions map[string]map[int64]int32

func (db *database) versions() versions {
	all := versions{}
	for _, table := range db.values(db.listTables) {
		all[table] = map[int64]int32{}
		db.scan("SELECT id, version FROM "+table, func(row []sql.RawBytes) {
			id, err := strconv.ParseInt(string(row[0]), 10, 64)
			must(db.t, err)
			version, err := strconv.ParseInt(string(row[1]), 10, 32)
			must(db.t, err)

			all[table][id] = int32(version)
		})
	}
	return all
}

// bucket is an administrator's access to the destination.
type bucket struct {
	t      *testing.T
	name   string
	config aws.Config
	client *s3.Client
}

func newBucket(t *testing.T) *bucket {
	b := &bucket{t: t, name: fmt.Sprint("lake", os.Getpid())}
	b.config = aws.Config{
		Region:       "us-east-1",
		BaseEndpoint: new(setting(t, "S3")),
		Credentials:  credentials.NewStaticCredentialsProvider(setting(t, "S3_ACCESS_KEY"), setting(t, "S3_SECRET_KEY"), ""),
	}
	b.client = s3.NewFromConfig(b.config, func(o *s3.Options) { o.UsePathStyle = true })

	_, err := b.client.CreateBucket(t.Context(), &s3.CreateBucketInput{Bucket: &b.name})
	must(t, err)
	return b
}

// addRole sets the variables of credentials that MinIO confines to exportPolicy.
func (b *bucket) addRole(environ map[string]string) {
	role, err := sts.NewFromConfig(b.config).AssumeRole(b.t.Context(), &sts.AssumeRoleInput{
		RoleArn:         new("arn:aws:iam::000000000000:role/etl"),
		RoleSessionName: new("etl"),
		DurationSeconds: new(int32(12 * 60 * 60)),
		Policy:          new(fmt.Sprintf(exportPolicy, b.name)),
	})
	must(b.t, err)

	environ["AWS_ACCESS_KEY_ID"] = *role.Credentials.AccessKeyId
	environ["AWS_SECRET_ACCESS_KEY"] = *role.Credentials.SecretAccessKey
	environ["AWS_SESSION_TOKEN"] = *role.Credentials.SessionToken
	environ["AWS_REGION"] = b.config.Region
	environ["AWS_EC2_METADATA_DISABLED"] = "true"
}

// files returns the keys of the Parquet files that a reader of one night sees, by table.
func (b *bucket) files(night string) map[string][]string {
	prefix := "shop/dt=" + night + "/"
	files := map[string][]string{}

	pages := s3.NewListObjectsV2Paginator(b.client, &s3.ListObjectsV2Input{Bucket: &b.name, Prefix: &prefix})
	for pages.HasMorePages() {
		page, err := pages.NextPage(b.t.Context())
		must(b.t, err)

		for _, object := range page.Contents {
			table, _, _ := strings.Cut(strings.TrimPrefix(*object.Key, prefix), "/")
			if strings.HasSuffix(*object.Key, ".parquet") {
				files[table] = append(files[table], *object.Key)
			}
		}
	}
	return files
}

func (b *bucket) assertEmpty(night string) {
	b.t.Helper()
	if files := b.files(night); len(files) > 0 {
		b.t.Errorf("the unfinished export of %s has files of %d tables", night, len(files))
	}
}

// exportedRow has the columns that no migration changes. Only events has a payload.
type exportedRow struct {
	ID      int64  `parquet:"id,optional"`
	Version int32  `parquet:"version,optional"`
	Payload string `parquet:"payload,optional"`
}

func (b *bucket) read(key string) []exportedRow {
	object, err := b.client.GetObject(b.t.Context(), &s3.GetObjectInput{Bucket: &b.name, Key: &key})
	must(b.t, err)
	defer object.Body.Close()
	data, err := io.ReadAll(object.Body)
	must(b.t, err)

	rows, err := parquet.Read[exportedRow](bytes.NewReader(data), int64(len(data)))
	must(b.t, err)
	return rows
}

// assertExported checks a night's files against the source before and after the export. No ID may
// repeat, and each row that was never deleted must be there in a version that it had in between.
func (b *bucket) assertExported(night string, before, after versions) {
	b.t.Helper()
	files := b.files(night)

	for table := range before {
		exported := b.readVersions(table, files[table])

		permanent := int64(smallRows)
		if table == "events" {
			permanent = int64(largeRows())
		}
		for id := int64(1); id <= permanent; id++ {
			version, found := exported[id]
			if !found || version < before[table][id] || version > after[table][id] {
				b.t.Fatalf("%s, ID %d: found %t in version %d, want %d to %d", table, id, found, version, before[table][id], after[table][id])
			}
		}
	}
}

// readVersions reads a table's files. It fails if an ID repeats or a payload is wrong.
func (b *bucket) readVersions(table string, keys []string) map[int64]int32 {
	b.t.Helper()
	exported := map[int64]int32{}

	for _, key := range keys {
		for _, row := range b.read(key) {
			if _, repeats := exported[row.ID]; repeats {
				b.t.Fatalf("%s repeats ID %d", key, row.ID)
			}
			if table == "events" && row.Payload != payloadOf(row.ID) {
				b.t.Fatalf("%s has the payload %q for ID %d", key, row.Payload, row.ID)
			}
			exported[row.ID] = row.Version
		}
	}
	return exported
}

// payloadOf computes what dialect.payload does.
func payloadOf(id int64) string {
	half := fmt.Sprintf("%x%x", sha512.Sum512(fmt.Append(nil, id)), sha512.Sum512(fmt.Append(nil, -id)))
	return half + half
}
