//go:build !slim

package allowlist

import (
	"testing"

	"github.com/clinkctl/clinkctl/stage"
)

func TestOptionalBackends(t *testing.T) {
	checkPlaces(t, map[string]stage.Place{
		"gs://lake http://other file:/any/path": {To: "gs://lake/x", Reach: m{"endpoint": "http://other", "token": "file:/any/path"}},
		"az://lake account:acme env:SAS":        {To: "az://lake/x", Reach: m{"account": "acme", "sas_token": "env:SAS"}},
		"iceberg+https://catalog https://login env:ID s3://lake hdfs://nn http://minio file:/notes": {
			To: "iceberg+https://catalog/api?table=a.b",
			Reach: m{"oauth_url": "https://login/token", "credential": "env:ID", "location": "s3://lake/t", "metadata_to": "/notes",
				"properties": []any{"format-version=3", "write.data.path=hdfs://nn/x"}, "s3": m{"endpoint": "http://minio"}}},
	})
}
