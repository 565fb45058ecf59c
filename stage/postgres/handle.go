package postgres

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"regexp"
	"strconv"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// payload is the backend's part of a handle.
type payload struct {
	ID      string     `json:"id"`      // of the table
	Receipt string     `json:"receipt"` // shared by rebuilt copies
	Mode    string     `json:"mode"`
	Columns []string   `json:"columns"`
	Types   tupleTypes `json:"types,omitempty"`
	HasText bool       `json:"has_text,omitempty"` // in some of the tuples
	Seq     int64      `json:"seq,omitempty"`      // position of the original replace among the receipts
	Spooled bool       `json:"spooled,omitempty"`
	Scope   string     `json:"scope,omitempty"`   // of a replace
	Deleted string     `json:"deleted,omitempty"` // identifies the rows that the original found in Scope
}

// envelope holds a payload that an earlier release would misread: it would ignore the scope and replace the
// whole table, or take spooled tuples for text. Instead, it finds no receipt, and refuses the handle.
type envelope struct {
	Scoped *payload `json:"scoped,omitempty"`
	Binary *payload `json:"binary,omitempty"`
}

func (p payload) encode() ([]byte, error) {
	switch {
	case p.Spooled && p.Types != nil:
		return json.Marshal(envelope{Binary: &p})
	case p.Scope != "":
		return json.Marshal(envelope{Scoped: &p})
	}
	return json.Marshal(p)
}

func (p *payload) decode(data []byte) error {
	if err := json.Unmarshal(data, p); err != nil {
		return err
	}
	return json.Unmarshal(data, &envelope{Scoped: p, Binary: p})
}

// receiptMode returns the mode column of the receipt.
func (p payload) receiptMode() string {
	if p.Scope != "" {
		return scopedMode + p.Scope
	}
	return p.Mode
}

// newReceipt distinguishes an artifact from others of the same name.
func newReceipt(a runstate.Artifact, digest string) string {
	return fmt.Sprintf("%.12x", sha256.Sum256(fmt.Appendf(nil, "%s %d %s", a.Name(), a.Attempt, digest)))
}

func (s *sink) decode(h runstate.Handle) (a runstate.Artifact, p payload, err error) {
	a, err = runstate.ParseName(h.Name)
	isOurs := err == nil && h.Backend == backendName
	if isOurs {
		err = p.decode(h.Payload)
	}
	if !isOurs || err != nil || p.Receipt == "" {
		return a, p, fmt.Errorf("%s is not a valid PostgreSQL handle", h.Name)
	}
	if p.ID != s.id {
		return a, p, stage.ErrElsewhere
	}
	a.Attempt = h.Attempt
	return a, p, nil
}

// A transaction ID is clinkctl:<table ID>:sub<subtask>-<run>-<checkpoint>:<receipt>:attempt<N>.
var transactionPattern = regexp.MustCompile(`^clinkctl:([0-9a-f]+):([^:]+):[0-9a-f]{24}:attempt(\d+)$`)

// transactionPrefix is common to all copies of an artifact.
func (s *sink) transactionPrefix(a runstate.Artifact, p payload) string {
	return "clinkctl:" + s.id + ":" + a.Name() + ":" + p.Receipt + ":attempt"
}

func (s *sink) transactionID(a runstate.Artifact, p payload) string {
	return s.transactionPrefix(a, p) + strconv.Itoa(a.Attempt)
}

// parseTransactionID returns a transaction's artifact, which is zero for other software, and whether
// it belongs to this table.
func (s *sink) parseTransactionID(gid string) (runstate.Artifact, bool) {
	m := transactionPattern.FindStringSubmatch(gid)
	if m == nil {
		return runstate.Artifact{}, false
	}
	tableID := m[1]
	name := m[2]
	attempt := m[3]
	a, err := runstate.ParseName(name)
	if err != nil {
		return runstate.Artifact{}, false
	}
	a.Attempt = int(dbconn.Integer(attempt))
	return a, tableID == s.id
}
