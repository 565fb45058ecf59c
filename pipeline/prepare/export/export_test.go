package export

import (
	"fmt"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/message/shell"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/process"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/prepare/request"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/runstate"
)

func resultOf(id runstate.Token, ended runstate.Outcome, err error) *outcome.Result {
	s := runstate.NewState()
	s.Begun = &runstate.Begun{Run: id, Plan: []byte("{}"), Position: &runstate.Position{Cursor: "id", High: "7"}}
	r := &outcome.Result{Run: id, Outcome: ended, Rows: 2}
	r.SetState(s, false)
	if err != nil {
		r.Failed(err)
	}
	return r
}

func TestEarlierPartsAreReported(t *testing.T) {
	c := &command{total: resultOf("first", runstate.Done, nil)}
	c.spec.Source.Connector = "postgres"
	if r := c.includeEarlierParts(resultOf("last", runstate.Done, nil)); r.Rows != 4 || len(c.others) > 0 {
		t.Errorf("after a success: %d rows, and the other results %v", r.Rows, c.others)
	}
	r := c.includeEarlierParts(resultOf("last", runstate.Aborted, outcome.Failf(outcome.BadData, shell.Format("next"), "bad row").Because(cause.InvalidData)))
	if r.Code != outcome.BadData || r.Next.String() != "next" || !strings.Contains(r.Error, "Earlier ranges are committed, up to id <= 7") {
		t.Errorf("after a failure: %+v", r)
	}
	if len(c.others) != 1 || c.others[0].Run != "first" {
		t.Errorf("after a failure, the other results are %v", c.others)
	}
}

func TestRefuseKeyNamesEveryMember(t *testing.T) {
	req := &request.Request{Env: &process.Env{}, Key: "k"}
	member := func(to string, state history.State) history.Loss {
		return history.Loss{Sink: plan.Sink{To: to, Under: "root"}, State: state}
	}
	if err := refuseKey(req, history.Losses{member("a", history.RolledBack)}); err != nil {
		t.Errorf("a rollback needs only a warning, but got %v", err)
	}
	err := refuseKey(req, history.Losses{member("a", history.RolledBack), member("b", history.Dropped), member("c", history.Replaced)})
	if outcome.CodeOf(err) != outcome.NeedsIntervention {
		t.Fatalf("got %v", err)
	}
	for to, want := range map[string]bool{"a": false, "b": true, "c": true} {
		if strings.Contains(err.Error(), "destination "+to) != want {
			t.Errorf("destination %s in %v: want %v", to, err, want)
		}
	}
}

// A job's only table is stream 0 with the plan's own sinks, and members are numbered from 1.
func TestOutlineOfBothLayouts(t *testing.T) {
	tableAt := func(name string, splits int) *openTable {
		return &openTable{table: &table{Table: &request.Table{Request: &request.Request{}, Name: name}, splits: make([]runstate.Split, splits)}, ids: []runstate.SinkID{{To: "/out/" + name}}}
	}
	layout := func(d *opened) (text string) {
		b := d.outline()
		for _, id := range b.Sinks {
			text += fmt.Sprintf("%s=%d ", id.To, id.Stream)
		}
		for _, split := range b.Splits {
			text += fmt.Sprint(split.Stream)
		}
		for _, stream := range b.Streams {
			text += " " + stream.Table
		}
		return text
	}
	for want, d := range map[string]*opened{
		"/out/=0 00":                        {root: tableAt("", 2)},
		"/out/=0 /out/a=1 /out/b=2 122 a b": {root: tableAt("", 0), members: []*openTable{tableAt("a", 1), tableAt("b", 2)}},
	} {
		d.resolved = &resolved{}
		if got := layout(d); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
