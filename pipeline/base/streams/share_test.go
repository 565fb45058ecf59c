package streams

import (
	"reflect"
	"testing"

	"github.com/clinkctl/clinkctl/runstate"
)

func TestShareMemory(t *testing.T) {
	record := func(secondType string) *runstate.Begun {
		return &runstate.Begun{Streams: []runstate.Stream{
			{Table: "a", Plan: []byte("{}"), Columns: []runstate.Column{{Name: "id", Type: "int32"}}},
			{Table: "b", Plan: []byte(secondType), Columns: []runstate.Column{{Name: "id", Type: secondType}}},
		}}
	}
	decoded, other := record("int64"), record("int32")
	ShareMemory(decoded, other)

	if !reflect.DeepEqual(decoded, record("int64")) {
		t.Errorf("the record has changed to %+v", decoded)
	}
	if got, want := decoded.Streams[0], other.Streams[0]; &got.Plan[0] != &want.Plan[0] || &got.Columns[0] != &want.Columns[0] {
		t.Error("an equal table is held twice")
	}
}
