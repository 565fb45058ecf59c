package mysql

import (
	"cmp"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"

	protocol "github.com/go-mysql-org/go-mysql/mysql"
	"github.com/go-mysql-org/go-mysql/replication"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
)

// gtidSet is a set of global transaction IDs (GTIDs). It has sorted and disjoint ranges of
// transaction numbers by their origin: a server's UUID with any tag, or on MariaDB a domain and a
// server ID. MariaDB keeps only the last number of each origin, so its ranges start at 1.
type gtidSet map[string][]gtidRange

// gtidRange is a first and a last transaction number, both inclusive.
type gtidRange [2]int64

// add inserts a range, and merges the ranges that then overlap or touch.
func (s gtidSet) add(origin string, added gtidRange) {
	all := append(s[origin], added)
	slices.SortFunc(all, func(a, b gtidRange) int { return cmp.Compare(a[0], b[0]) })

	merged := all[:1]
	for _, r := range all[1:] {
		last := &merged[len(merged)-1]
		if r[0] > last[1]+1 {
			merged = append(merged, r)
		} else {
			last[1] = max(last[1], r[1])
		}
	}
	s[origin] = merged
}

// addText adds a set as MySQL prints it, such as UUID:1-5:7:TAG:1,UUID:3.
func (s gtidSet) addText(text string) {
	for group := range strings.SplitSeq(text, ",") {
		parts := strings.Split(strings.TrimSpace(group), ":")
		server := strings.ReplaceAll(parts[0], "-", "")
		origin := server
		for _, part := range parts[1:] {
			first, last, _ := strings.Cut(part, "-")
			if isTag := dbconn.Integer(first) == 0; isTag { // a tag applies to the ranges after it
				origin = server + ":" + part
				continue
			}
			s.add(origin, gtidRange{dbconn.Integer(first), dbconn.Integer(cmp.Or(last, first))})
		}
	}
}

func (s gtidSet) has(id gtid) bool { return s.hasRange(id.Origin, gtidRange{id.Number, id.Number}) }

func (s gtidSet) hasRange(origin string, wanted gtidRange) bool {
	return slices.ContainsFunc(s[origin], func(r gtidRange) bool { return r[0] <= wanted[0] && wanted[1] <= r[1] })
}

// contains reports whether s has every transaction of other.
func (s gtidSet) contains(other gtidSet) bool {
	for origin, ranges := range other {
		if slices.ContainsFunc(ranges, func(r gtidRange) bool { return !s.hasRange(origin, r) }) {
			return false
		}
	}
	return true
}

// gtid identifies a transaction. It is zero for a transaction without a GTID.
type gtid struct {
	Origin string `json:"origin"` // as in a gtidSet
	Number int64  `json:"number"`
}

// transactionOf reports whether an event starts a transaction. If so, it returns the GTID and the
// Unix time in microseconds at which the original server committed the transaction.
func transactionOf(event *replication.BinlogEvent) (id gtid, micros int64, starts bool) {
	micros = int64(event.Header.Timestamp) * 1e6
	var start *replication.GTIDEvent
	switch e := event.Event.(type) {
	case *replication.GTIDEvent: // MySQL writes this event even without gtid_mode
		start = e
	case *replication.GtidTaggedLogEvent:
		start = &e.GTIDEvent
	case *replication.MariadbGTIDEvent:
		return mariaDBGTID(e.GTID), micros, true
	default:
		return id, 0, false
	}

	if event.Header.EventType != replication.ANONYMOUS_GTID_EVENT {
		origin := strings.TrimSuffix(hex.EncodeToString(start.SID)+":"+start.Tag.String(), ":")
		id = gtid{Origin: origin, Number: start.GNO}
	}
	return id, cmp.Or(int64(start.OriginalCommitTimestamp), micros), true
}

func mariaDBGTID(id protocol.MariadbGTID) gtid {
	return gtid{fmt.Sprintf("%d-%d", id.DomainID, id.ServerID), int64(id.SequenceNumber)}
}

// history identifies the transactions before a place in a log.
type history struct {
	Set gtidSet `json:"set"`

	// Last is the last transaction, if it is known. Written is the timestamp of its last rows, which
	// replicas preserve. Together they distinguish two histories with the same GTIDs, since
	// MariaDB's GTIDs are not unique.
	Last    gtid   `json:"last,omitzero"`
	Written uint32 `json:"written,omitempty"`
}

// after adds an event to h, which may be nil, and returns h. It returns nil if GTIDs can no longer
// describe the history, because a transaction has no GTID or repeats one.
func (h *history) after(event *replication.BinlogEvent) *history {
	if h == nil {
		return nil
	}

	if _, hasRows := event.Event.(*replication.RowsEvent); hasRows {
		h.Written = event.Header.Timestamp
	}

	id, _, starts := transactionOf(event)
	if !starts {
		return h
	}
	if id.Origin == "" || h.Set.has(id) {
		return nil
	}

	numbers := gtidRange{id.Number, id.Number}
	if event.Header.EventType == replication.MARIADB_GTID_EVENT {
		numbers[0] = 1
	}
	h.Set.add(id.Origin, numbers)
	h.Last, h.Written = id, 0
	return h
}

// addPrevious reports whether an event is the list of the GTIDs that precede its file. If so, it
// adds them to s.
func (s gtidSet) addPrevious(event *replication.BinlogEvent) bool {
	switch e := event.Event.(type) {
	case *replication.PreviousGTIDsEvent:
		s.addText(e.GTIDSets)
	case *replication.MariadbGTIDListEvent:
		for _, last := range e.GTIDs {
			id := mariaDBGTID(last)
			s.add(id.Origin, gtidRange{1, id.Number})
		}
	default:
		return false
	}
	return true
}
