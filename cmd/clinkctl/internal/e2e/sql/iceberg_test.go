//go:build !slim

package sql

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/pipeline/job"
)

func TestIcebergTakesStorageOptions(t *testing.T) {
	const sink = "connector='iceberg', url='iceberg+sqlite:///lake/catalog.db?warehouse=s3://bucket/w', table='shop.s', "
	p, err := planOf(job.FromSQL(withOptions(sink+"'s3.region'='eu-west-1', s3.path_style=true"), offline()))
	if err != nil {
		t.Fatal(err)
	}
	if got, _ := json.Marshal(p.Sinks[0].Reach); !strings.Contains(string(got), `"s3":{"path_style":true,"region":"eu-west-1"}`) {
		t.Errorf("the sink's options are %s", got)
	}
	checkErrors(t, withOptions(sink+"^s3.regoin='x'"), "unknown sink option")
}
