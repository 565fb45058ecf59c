package upserts

import (
	"errors"
	"strconv"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/production"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/stagetest/recordtest"
)

func integers(t *testing.T, texts []string) (all []int64) {
	for _, text := range texts {
		n, err := strconv.ParseInt(text, 10, 64)
		assertEqual(t, nil, err)
		all = append(all, n)
	}
	return all
}

func (f *fixture) place(to, table string, options map[string]any) (stage.Backend, stage.Place) {
	backend, err := production.Wiring().Backend(to)
	assertEqual(f.T, nil, err)
	options["table"], options["create_table"] = table, true
	at, err := backend.Expand(to, options, 0)
	assertEqual(f.T, nil, err)
	return backend, at
}

// metadata uses the proxy as the server's new address.
func metadata(f *fixture, options map[string]any) {
	target := recordtest.Target{Rows: f.ids}
	target.Backend, target.Place = f.place(f.url(f.address), f.names[0], options)
	_, target.Alias = f.place(f.url(f.proxy.Addr), f.names[1], options)
	if f.exec != nil {
		target.Drop = func() { f.exec("DROP TABLE @") }
	}
	recordtest.RunMetadata(f.T, target)
}

func (d *database) assertEvidence(want string) {
	d.T.Helper()
	backend, at := d.place(d.to, d.names[0], map[string]any{})
	sink, err := backend.Open(d.T.Context(), at, false)
	assertEqual(d.T, nil, err)
	defer sink.Close()
	got := map[bool]string{true: "dropped, ", false: "present, "}[sink.(stage.Droppable).Dropped()]
	switch found, err := sink.(stage.Populated).HasRows(d.T.Context()); {
	case errors.Is(err, stage.ErrUnverifiable):
		got += "unverifiable"
	case err != nil:
		d.T.Fatal(err)
	case found:
		got += "rows"
	default:
		got += "empty"
	}
	assertEqual(d.T, want, got)
}
