package sftp

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/clinkctl/clinkctl/internal/sink/rehearse"
	"github.com/clinkctl/clinkctl/stage"
)

// diagnose rehearses a commit where the records are. In an inbox, it only runs the probe.
func (c connector) diagnose(ctx context.Context, at stage.Place) (d stage.Diagnosis) {
	s, err := c.newSink(ctx, at)
	if !d.Try("options", err, "correct the URL or the option") {
		return d
	}
	defer s.Close()
	dir, err := s.lookup(ctx, s.at.path)
	if errors.Is(err, errNoStat) {
		err = nil // the probe reports it, if it matters
	}
	d.Checks = nil
	if !d.Try("login", err, "check the address, the host key and the credentials") {
		return d
	}
	if s.metadataTo == "" {
		rehearse.Files(ctx, &d, c.backend(), at, c.Random)
		if slices.ContainsFunc(d.Checks, func(c stage.Check) bool { return !c.Fix.IsZero() && !c.Warning }) {
			d.Warn("commit records", "they are kept in the destination", adviceRecords)
		}
		return d
	}
	b, records, err := c.recordsPlace(at)
	if err != nil {
		d.Fail("metadata_to", err.Error(), "correct the option")
		return d
	}
	rehearse.Files(ctx, &d, b, records, c.Random)
	for i := range d.Checks[1:] {
		d.Checks[1+i].Name = "metadata_to: " + d.Checks[1+i].Name
	}
	s.recordsBackend = b
	if dir == nil {
		d.Warn("inbox", s.place.To+" does not exist, so it was not tested", "check the path; the first run creates it")
	} else if d.Try("inbox", cmp.Or(s.probe(ctx), s.probeDirectories(ctx)), "ask the server's owner for the permission") {
		for _, warning := range s.Warnings() {
			d.WarnOf("server", warning, "ask the server's owner, or accept the risk")
		}
		d.Condition = cmp.Or(s.Condition(), d.Condition)
	}
	return d
}
