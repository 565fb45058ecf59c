package sftp

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/redact"
	"github.com/clinkctl/clinkctl/internal/names/location"
	"github.com/clinkctl/clinkctl/stage"
)

// accountNote names the account that a directory below metadata_to belongs to. Two partners with the
// same path must not share one, or a key delivered to one would count as delivered to both. The
// account is not part of the directory's name, since a new host name would then repeat every delivery.
const accountNote = stage.Hidden + "/sftp-account"

// recordsPlace returns where metadata_to keeps the records of a destination.
func (c connector) recordsPlace(at stage.Place) (b stage.Backend, records stage.Place, err error) {
	s, err := readSettings(at.To, at.Reach)
	if err != nil {
		return b, records, err
	}
	b, base, err := c.basePlace(s, at.Reach)
	return b, s.below(base, at), err
}

// locateRecords implements stage.Backend.MetadataTo.
func (c connector) locateRecords(at stage.Place) (base, records stage.Place, err error) {
	s, err := readSettings(at.To, at.Reach)
	if err != nil || s.metadataTo == "" {
		return base, records, err
	}
	_, base, err = c.basePlace(s, at.Reach)
	return base, s.below(base, at), err
}

// basePlace resolves metadata_to. reach holds the destination's options.
func (c connector) basePlace(s settings, reach map[string]any) (b stage.Backend, base stage.Place, err error) {
	wanted, _, _ := strings.Cut(s.metadataTo, "://")
	if !location.IsURL(s.metadataTo) {
		wanted = ""
	}
	all := append(slices.Clone(c.Others), c.backend())
	i := slices.IndexFunc(all, func(b stage.Backend) bool { return b.Scheme == wanted && b.Capabilities == nil })
	if i < 0 {
		return b, base, fmt.Errorf("%s is not in a file backend; see clinkctl backends", redact.Passwords(s.metadataTo))
	}
	var given map[string]any
	if other, err := parseAddress(s.metadataTo); err == nil && other.account() == s.at.account() {
		given = maps.Clone(reach)
		delete(given, "metadata_to")
		delete(given, "upload")
	}
	b = all[i]
	if b.Expand == nil {
		return b, stage.Place{To: s.metadataTo}, nil
	}
	base, err = b.Expand(s.metadataTo, given, 0)
	return b, base, err
}

// below returns the directory at a destination's path below base.
func (s settings) below(base, at stage.Place) stage.Place {
	records, root := base, strings.TrimSuffix(base.To, "/")
	if at.Under != "" {
		records.Under = root + strings.TrimPrefix(at.Under, s.at.prefix)
	}
	records.To = root + strings.TrimPrefix(at.To, s.at.prefix)
	records.Tables = at.Tables
	records.Passive = at.Passive
	return records
}

// openElsewhere opens the records at metadata_to. It connects to the server only if create is set.
func (c connector) openElsewhere(ctx context.Context, s *sink, create bool) error {
	b, at, err := c.recordsPlace(s.place)
	if err != nil {
		return stage.Refuse(err)
	}
	if create = create && !s.place.Passive; create {
		if err := s.prepareInbox(ctx); err != nil {
			return err
		}
	}
	opened, err := b.Open(ctx, at, create)
	if err != nil {
		return fmt.Errorf("sftp.metadata_to: %w", err)
	}
	var ok bool
	s.records, ok = opened.(stage.Directory)
	if !ok {
		return errors.Join(stage.Refuse(fmt.Errorf("backend %s cannot hold commit records", b.Name)), opened.Close())
	}
	s.recordsBackend, s.recordsAt = b, at
	if s.place.Under != "" || !stage.HasID(opened) {
		return nil
	}
	owner, err := opened.Note(ctx, accountNote)
	if errors.Is(err, fs.ErrNotExist) {
		if !create {
			return nil
		}
		if err := c.checkSpelling(ctx, s); err != nil {
			return err
		}
		if err = opened.PutNote(ctx, accountNote, []byte(s.at.account()+"\n")); err == nil || errors.Is(err, fs.ErrExist) {
			owner, err = opened.Note(ctx, accountNote)
		}
	}
	if was := strings.TrimSpace(string(owner)); err == nil && was != s.at.account() {
		return stage.Refuse(fmt.Errorf("%s holds the commit records of %s. For another receiver, use another sftp.metadata_to; if only the address has changed, delete %[1]s/%[3]s", at.To, was, accountNote))
	}
	return err
}

// checkSpelling fails if metadata_to has the destination's records under its real path, or under its
// path from the login directory.
func (c connector) checkSpelling(ctx context.Context, s *sink) error {
	var home, real string
	err := s.do(ctx, "resolve", s.at.path, func(c *conn, dir string) (err error) {
		if real, err = c.RealPath(dir); err == nil {
			home, err = c.RealPath(".")
		}
		return err
	})
	if isReply(err) {
		return nil // the server does not say
	} else if err != nil {
		return err
	}
	spellings := []string{real}
	if below, ok := strings.CutPrefix(real+"/", strings.TrimSuffix(home, "/")+"/"); ok {
		spellings = append(spellings, path.Join("/~", below))
	}
	for _, spelling := range slices.DeleteFunc(spellings, func(p string) bool { return p == s.at.path }) {
		url := strings.TrimSuffix(s.at.prefix+spelling, "/")
		if known, err := c.hasRecords(ctx, stage.Place{To: url, Reach: s.place.Reach}); err != nil {
			return fmt.Errorf("sftp.metadata_to: %w", err)
		} else if known {
			return stage.Refuse(fmt.Errorf("its commit records are under another name of that directory, so its keys and rows would be delivered again; write it as %s", url))
		}
	}
	return nil
}

func (c connector) hasRecords(ctx context.Context, destination stage.Place) (bool, error) {
	b, at, err := c.recordsPlace(destination)
	if err != nil {
		return false, err
	}
	opened, err := b.Open(ctx, at, false)
	if err == nil {
		defer opened.Close()
		_, err = opened.Note(ctx, accountNote)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}

// prepareInbox creates the destination, unless it has commit records that metadata_to would hide.
func (s *sink) prepareInbox(ctx context.Context) error {
	if _, err := s.Stat(ctx, path.Join(s.at.path, stage.IDNote)); err == nil {
		return stage.Refuse(advice.Errorf("it has commit records of its own, in %s, so with %s its keys and rows would be delivered again; remove that option, or delete that directory to start anew",
			stage.Hidden, advice.ConnectorKey("sftp", "metadata_to")))
	} else if !isReply(err) {
		return err
	}
	err := s.Mkdirs(ctx, s.at.path)
	if errors.Is(err, errNoStat) && s.upload == uploadDirect {
		return nil
	}
	return err
}
