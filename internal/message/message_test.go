package message

import (
	"bytes"
	"context"
	"encoding/json"
	"log/slog"
	"slices"
	"testing"

	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/shell"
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
	list := List{Notef(OfSource, "normal").WithFix("do this"), Warnf(OfSource, "a; b; c"), Warnf(OfSource, "plain")}

	if got := list.Strings(); !slices.Equal(got, entries) {
		t.Errorf("got %q", got)
	}

	var decoded List
	text, _ := json.Marshal(list)
	if err := json.Unmarshal(text, &decoded); err != nil || !slices.EqualFunc(decoded, list, Message.Repeats) {
		t.Errorf("got %+v, %v", decoded, err)
	}
}

func TestJSON(t *testing.T) {
	m := Failf("lost_export", "a < b").WithFix("redo it").AboutTables("orders", "")
	m.Next = shell.Format("clinkctl run %s --key k --overwrite", "my job.yaml")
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
	if !decoded.Repeats(m) || decoded.Next.String() != "clinkctl run 'my job.yaml' --key k --overwrite" {
		t.Errorf("decoded %+v", decoded)
	}
}
