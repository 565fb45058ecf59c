package postgres

import (
	"encoding/json"
	"reflect"
	"testing"

	"github.com/clinkctl/clinkctl/runstate"
)

func TestScopedHandleHasNoReceiptForOldReaders(t *testing.T) {
	want := payload{ID: "1", Receipt: "r", Mode: "replace", Scope: "a = '1'", Deleted: "7", Seq: 3}
	data, err := want.encode()
	if err != nil {
		t.Fatal(err)
	}
	var old struct{ Receipt string }
	if err := json.Unmarshal(data, &old); err != nil || old.Receipt != "" {
		t.Errorf("a reader without scopes accepts %s: %v", data, err)
	}
	a := runstate.Artifact{Run: "20261130t013000z7f3a9c1e", Checkpoint: 1}
	if _, got, err := (&sink{id: "1"}).decode(runstate.Handle{Name: a.Name(), Backend: backendName, Payload: data}); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("decoded %+v, %v", got, err)
	}
}
