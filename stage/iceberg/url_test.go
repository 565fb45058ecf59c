//go:build !slim

package iceberg

import (
	"strings"
	"testing"
)

func TestLocationsRejectMistypedURLs(t *testing.T) {
	for _, option := range []string{"warehouse", "location", "metadata_to"} {
		for location, valid := range map[string]bool{
			"u:secret@host": false, "S3_A://id:secret@lake": false, "s3://id:sec/secret@lake/t": false, "s3://lake/t?token=secret": false,
			"tables": true, "file:/srv/t": true, "s3a://lake/t": true, "abfss://lake@acme.dfs.core.windows.net/t": true,
			"arn:aws:s3tables:eu-west-1:123456789012:bucket/lake": true,
		} {
			_, err := connector{}.expand("iceberg+https://catalog", map[string]any{"table": "a.b", "create_table": true, option: location}, 0)
			if (err == nil) != valid || err != nil && strings.Contains(err.Error(), "secret") {
				t.Errorf("%s: %s: %v", option, location, err)
			}
		}
	}
}

func TestParseURLKeepsReleasedAddress(t *testing.T) {
	if server, err := parseURL("iceberg+https://catalog:8181/api/?table=a.b"); err != nil || server.Address != "catalog:8181/api/" {
		t.Errorf("%+v, %v", server, err)
	}
}
