package plan

import (
	"encoding/json"
	"strings"
	"testing"
)

func TestCapabilitiesAreStoredOnlyIfTheNameDoesNotImplyThem(t *testing.T) {
	pipe := Capabilities{Stream: true, Piped: true}
	ranges := Capabilities{KeyRanges: true}

	for _, c := range []struct {
		connector string
		declared  *Capabilities
		want      Capabilities
		stored    bool
	}{
		{ConnectorPipe, nil, pipe, false},
		{ConnectorPipe, &pipe, pipe, false},
		{"newdb", nil, Capabilities{}, false},
		{"newdb", &ranges, ranges, true},
		{"mysql", &Capabilities{}, Capabilities{}, true},
	} {
		p := Plan{Source: Source{}.WithConnector(c.connector, c.declared)}
		text, err := json.Marshal(p)
		if err != nil {
			t.Fatal(err)
		}
		if strings.Contains(string(text), "capabilities") != c.stored {
			t.Errorf("%s, declaring %+v, is stored as %s", c.connector, c.declared, text)
		}

		decoded, err := Decode(text)
		if got := decoded.Source.Capabilities(); err != nil || got != c.want {
			t.Errorf("%s, declaring %+v, is decoded with %+v, %v", c.connector, c.declared, got, err)
		}
	}
}

// A connector may gain a capability without turning its jobs into other exports.
func TestCapabilitiesDoNotIdentifyAnExport(t *testing.T) {
	before := Plan{Source: Source{Connector: "newdb"}}
	after := Plan{Source: Source{}.WithConnector("newdb", &Capabilities{KeyRanges: true})}

	if !after.SameExport(before) || len(after.Differences(before)) > 0 {
		t.Errorf("the plans differ: %q", after.Differences(before))
	}
}

func TestWorkersRefuseACommandWhateverItDeclares(t *testing.T) {
	p := Plan{Source: Source{Connector: ConnectorCommand, Declared: &Capabilities{}}}
	if err := p.CheckShared(); err == nil {
		t.Error("a worker would run the command")
	}
}
