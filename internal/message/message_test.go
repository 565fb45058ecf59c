package message

import (
	"bytes"
	"context"
	"encoding/json"
	"log/slog"
	"slices"
	"testing"

	"github.com/clinkctl/clinkctl/internal/message/advice"
)

type recorder struct {
	slog.Handler
	logged *Message
}

func (r recorder) Handle(ctx context.Context, record slog.Record) error {
	*r.logged, _ = Logged(ctx)
	return r.Handler.Handle(ctx, record)
}

func TestLogCarriesTheValue(t *testing.T) {
	var out bytes.Buffer
	var got Message
	log := slog.New(recorder{slog.NewJSONHandler(&out, &slog.HandlerOptions{Level: slog.LevelWarn}), &got})

	Notef("quiet", "hidden").Log(log)
	Warnf("empty_source", "%s is empty", "on_empty").WithFix("set %s", advice.Key("on_empty")).Log(log, "job", "a")

	var record struct{ Level, Msg, Job string }
	if err := json.Unmarshal(out.Bytes(), &record); err != nil {
		t.Fatal(err)
	}
	if record.Level != "WARN" || record.Msg != "on_empty is empty; set on_empty" || record.Job != "a" {
		t.Errorf("logged %+v", record)
	}

	styled := got.Whole().In(func(advice.Setting) string { return "--on-empty" })
	if got.Code != "empty_source" || styled != "on_empty is empty; set --on-empty" {
		t.Errorf("the handler got %s: %s", got.Code, styled)
	}
}

func TestListKeepsReleasedStrings(t *testing.T) {
	entries := []string{"note: normal; do this", "a; b; c", "plain"}
	list := List(FromList(OfSource, entries...))

	if got := list.Strings(); !slices.Equal(got, entries) {
		t.Errorf("got %q", got)
	}
	if list[0].Level != Notice || list[1].Level != Warning || list[1].Fix.String() != "b; c" {
		t.Errorf("got %+v", list)
	}
}

func TestJSON(t *testing.T) {
	m := Failf("lost_export", "a < b").WithFix("redo it").AboutTables("orders", "")
	m.Next = ParseCommand("clinkctl run 'my job.yaml' --key k --overwrite")
	const want = `{"code":"lost_export","level":"error","tables":["orders"],"text":"a < b; redo it",` +
		`"next":["clinkctl","run","my job.yaml","--key","k","--overwrite"]}` + "\n"

	text, err := Marshal(m)
	if err != nil || string(text) != want {
		t.Fatalf("got %s, %v", text, err)
	}

	var decoded Message
	if err := json.Unmarshal(text, &decoded); err != nil {
		t.Fatal(err)
	}
	if !decoded.Repeats(m) || !decoded.Next.Runs("run") || !decoded.Next.Has("--overwrite") || decoded.Next.Value("--key") != "k" {
		t.Errorf("decoded %+v", decoded)
	}
}

func TestFlagInsideAnArgumentDoesNotCount(t *testing.T) {
	if ParseCommand("clinkctl resume --reason 'see --state x'").Has("--state") {
		t.Error("found a flag in a quoted value")
	}
}
