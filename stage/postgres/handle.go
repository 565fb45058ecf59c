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

// payload is the backend's part of a handle, which is the journal's record of a staged load (an
// artifact). It lets another process commit a prepared transaction, or repeat a lost load.
type payload struct {
	ID      string     `json:"id"`      // the table's random ID
	Receipt string     `json:"receipt"` // see newReceipt; a rebuilt copy keeps the original's
	Mode    string     `json:"mode"`
	Columns []string   `json:"columns"`
	Types   tupleTypes `json:"types,omitempty"`    // the types of binary rows; nil if the rows are text
	HasText bool       `json:"has_text,omitempty"` // some binary rows contain a value as text
	Seq     int64      `json:"seq,omitempty"`      // position of the original replace among the receipts
	Spooled bool       `json:"spooled,omitempty"`  // staged in a spool file, not a prepared transaction
	Scope   string     `json:"scope,omitempty"`    // the replace_where condition of a replace
	Deleted string     `json:"deleted,omitempty"`  // identifies the rows that the original found in Scope
}

// decode reads a payload from JSON. Up to journal format 8, that of a scoped replace or of spooled
// binary rows is wrapped in another object.
func (p *payload) decode(data []byte) error {
	if err := json.Unmarshal(data, p); err != nil {
		return err
	}

	wrapper := struct {
		Scoped *payload `json:"scoped"`
		Binary *payload `json:"binary"`
	}{p, p}
	return json.Unmarshal(data, &wrapper)
}

// receiptMode returns the value for the column mode of clinkctl_commits, which includes a replace's
// scope.
func (p payload) receiptMode() string {
	if p.Scope != "" {
		return scopedMode + p.Scope
	}
	return p.Mode
}

// newReceipt returns the value that a load stores in clinkctl_commits as proof of its commit. It
// covers the attempt and the rows' digest, to distinguish artifacts of the same name.
func newReceipt(a runstate.Artifact, digest string) string {
	return fmt.Sprintf("%.12x", sha256.Sum256(fmt.Appendf(nil, "%s %d %s", a.Name(), a.Attempt, digest)))
}

// decode returns the artifact and the payload of a handle. It returns stage.ErrElsewhere if the
// handle was staged for a table with another ID.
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

// transactionPattern matches the IDs of clinkctl's transactions, which have the form
// clinkctl:<table ID>:sub<subtask>-<run>-<checkpoint>:<receipt>:attempt<N>.
var transactionPattern = regexp.MustCompile(`^clinkctl:([0-9a-f]+):([^:]+):[0-9a-f]{24}:attempt(\d+)$`)

// transactionPrefix returns a transaction ID without the attempt's number. An artifact and its
// rebuilt copies share this prefix.
func (s *sink) transactionPrefix(a runstate.Artifact, p payload) string {
	return "clinkctl:" + s.id + ":" + a.Name() + ":" + p.Receipt + ":attempt"
}

// transactionID returns the ID under which an artifact's transaction is prepared or kept open.
func (s *sink) transactionID(a runstate.Artifact, p payload) string {
	return s.transactionPrefix(a, p) + strconv.Itoa(a.Attempt)
}

// parseTransactionID returns a transaction's artifact, and whether the transaction belongs to this
// table. The artifact is zero for a transaction of other software.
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
