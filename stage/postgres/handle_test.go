package postgres

import (
	"reflect"
	"testing"

	"github.com/clinkctl/clinkctl/runstate"
)

func TestHandlesAreReadWithAndWithoutAWrapper(t *testing.T) {
	const fields = `{"id":"1","receipt":"r","mode":"replace","types":["int4"],"spooled":true,"scope":"a = '1'"}`
	want := payload{ID: "1", Receipt: "r", Mode: "replace", Types: tupleTypes{"int4"}, Spooled: true, Scope: "a = '1'"}
	artifact := runstate.Artifact{Run: "20261130t013000z7f3a9c1e", Checkpoint: 1}

	for _, stored := range []string{fields, `{"scoped":` + fields + `}`, `{"binary":` + fields + `}`} {
		h := runstate.Handle{Name: artifact.Name(), Backend: backendName, Payload: []byte(stored)}
		_, got, err := (&sink{id: "1"}).decode(h)
		if err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s is decoded as %+v, %v", stored, got, err)
		}
	}
}
