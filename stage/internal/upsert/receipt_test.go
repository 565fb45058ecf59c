package upsert

import (
	"reflect"
	"testing"

	"github.com/clinkctl/clinkctl/runstate"
)

func TestPayloadsAreReadWithAndWithoutWrappers(t *testing.T) {
	want := payload{Identity: "t", BulkTypes: []string{"int4"}}

	for _, stored := range []string{
		`{"identity":"t","bulk_types":["int4"]}`,
		`[{"identity":"t","bulk_types":["int4"]}]`,
		`[[{"identity":"t","bulk_types":["int4"],"ranges":true}]]`,
	} {
		got, err := decodePayload(runstate.Handle{Payload: []byte(stored)})
		if err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s is decoded as %+v, %v", stored, got, err)
		}
	}
}
