//go:build !slim

package iceberg

import (
	"testing"

	"github.com/apache/iceberg-go"
)

func TestDateIsTheDayTransform(t *testing.T) {
	schema := iceberg.NewSchema(0, iceberg.NestedField{ID: 1, Name: "ts", Type: iceberg.TimestampTzType{}})

	spec, err := parseSpec([]string{"date(ts)"}, schema)
	if err != nil {
		t.Fatal(err)
	}
	if got := describeSpec(spec, schema); got != "day(ts)" {
		t.Errorf("got %s", got)
	}
}
