// Package kafka writes to a Kafka topic, exactly once for read_committed consumers.
//
// An open Kafka transaction is a poor prepared state: the broker aborts it within minutes, and it
// stalls consumers meanwhile. Records are therefore staged in a local spool and produced after the
// commit decision. Each transaction also writes receipts to a metadata topic, which tell the next
// publisher where to continue.
//
// After a failure, that publisher first fences the previous producer, and then reads the receipts.
package kafka

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/spool"
	"github.com/clinkctl/clinkctl/stage/options"
)

const backendName = "kafka"

// Backend returns the backend for kafka:// URLs.
func Backend(random io.Reader) stage.Backend {
	random = stage.Locked(random)
	return stage.Backend{
		Name:     backendName,
		Scheme:   backendName,
		NoSets:   "a topic has no directories",
		Keeps:    "a topic's records cannot be replaced",
		Expand:   expand,
		ParseURL: parseURL,
		Diagnose: diagnose,
		Options:  options.Known(knownOptions(), defaults()),
		Open: func(ctx context.Context, at stage.Place, create bool) (stage.Sink, error) {
			return open(ctx, at, create, random)
		},
		Capabilities: func(at stage.Place) stage.Capabilities {
			c := stage.Capabilities{Ordered: true, Spools: true, Lines: at.Shape["value"] == "raw", Condition: "for read_committed consumers"}
			var s settings
			_ = options.Read(backendName, knownOptions(), at.Shape, &s) // Expand has validated them
			if s.key != "" {
				c.Identifiers = []string{s.key}
			}
			if s.tombstones {
				c.TombstoneKey = s.key
			}
			return c
		},
	}
}

type sink struct {
	*cluster
	gate   stage.Gate
	to     string
	id     string
	data   topic
	log    *metadataLog
	spool  spool.Dir
	random io.Reader

	warnings []message.Message
}

// payload is the backend's part of a handle.
type payload struct {
	Identity string `json:"identity"`
}

func open(ctx context.Context, at stage.Place, create bool, random io.Reader) (stage.Sink, error) {
	c, err := connect(at)
	if err != nil {
		return nil, stage.Refuse(err)
	}
	data, metadata, err := c.openTopics(ctx, create)
	var warnings message.List
	if err == nil && create {
		warnings, err = c.checkLogStart(ctx, metadata)
	}
	if err != nil {
		c.client.Close()
		return nil, err
	}
	// Topic IDs are random, so recreating either topic makes a different destination.
	id := fmt.Sprintf("%.12x", sha256.Sum256(append(metadata.id[:], data.id[:]...)))
	return &sink{cluster: c, to: at.To, id: id, data: data, log: newMetadataLog(c, metadata, id), spool: spool.At(at, id), random: random, warnings: warnings}, nil
}

// Warnings implements stage.Warner.
func (s *sink) Warnings() []message.Message { return s.warnings }

func (s *sink) Identity() string { return "~kafka:" + s.id }

func (s *sink) Close() error {
	defer s.client.Close()
	return s.gate.Close()
}

// enter starts a call that concerns the given handles.
func (s *sink) enter(ctx context.Context, handles ...runstate.Handle) (leave func(), err error) {
	for _, h := range handles {
		var p payload
		if err := json.Unmarshal(h.Payload, &p); err != nil {
			return nil, fmt.Errorf("read the handle of %s: %w", h.Name, err)
		}
		if p.Identity != s.Identity() {
			return nil, fmt.Errorf("%s: %w", s.to, stage.ErrElsewhere)
		}
	}
	return s.gate.Enter(ctx)
}

// Probe checks the permissions and the transaction timeout that publishing will need.
func (s *sink) Probe(ctx context.Context, run runstate.Token) error {
	leave, err := s.enter(ctx)
	if err != nil {
		return err
	}
	defer leave()
	for _, t := range []topic{s.data, s.log.topic} {
		if t.readOnly {
			return stage.Refuse(cause.Privilege.Mark(fmt.Errorf("not authorized to write to topic %s; grant the Write ACL on it", t.name)))
		}
	}
	return s.fence(ctx, run)
}

func (s *sink) Inspect(ctx context.Context, h runstate.Handle) (stage.Evidence, error) {
	leave, err := s.enter(ctx, h)
	if err != nil {
		return stage.Evidence{}, err
	}
	defer leave()
	// The file comes first: another process deletes it only after the receipt is complete.
	var lost error
	if !s.log.receipt(h).Complete {
		if lost = s.spool.Verify(ctx, h); lost != nil && !errors.Is(lost, spool.ErrLost) {
			return stage.Evidence{}, lost
		}
	}
	if _, err := s.committed(ctx, h); err != nil {
		return stage.Evidence{}, err
	}
	r := s.log.receipt(h)
	detail := fmt.Sprintf("%d of %d records have a receipt in %s", r.Rows, h.Rows, s.metadataTopic)
	switch {
	case r.Complete:
		if err := s.awaitStable(ctx, r.Offsets); err != nil {
			return stage.Evidence{}, err
		}
		return stage.Evidence{State: stage.Published, Detail: detail}, nil
	case lost != nil:
		return stage.Evidence{State: stage.Gone, Detail: fmt.Sprintf("%v; %s", lost, detail), NeverPublished: true}, nil
	}
	return stage.Evidence{State: stage.Staged, Detail: detail}, nil
}

// committed reads the latest receipts and reports whether they cover all the handles.
func (s *sink) committed(ctx context.Context, handles ...runstate.Handle) (bool, error) {
	if err := s.request(ctx, func(ctx context.Context) error { _, err := s.recheck(ctx, s.data); return err }); err != nil {
		return false, err
	}
	if err := s.log.refresh(ctx); err != nil {
		return false, err
	}
	for _, h := range handles {
		if !s.log.receipt(h).Complete {
			return false, nil
		}
	}
	return true, nil
}

func (s *sink) Publish(ctx context.Context, h runstate.Handle) error {
	leave, err := s.enter(ctx, h)
	if err != nil {
		return err
	}
	defer leave()
	if !s.log.receipt(h).Complete {
		if err := s.publish(ctx, []runstate.Handle{h}); err != nil {
			return err
		}
	}
	return s.spool.Remove(h)
}

func (s *sink) Abort(ctx context.Context, h runstate.Handle) error {
	leave, err := s.enter(ctx, h)
	if err != nil {
		return err
	}
	defer leave()
	switch done, err := s.committed(ctx, h); {
	case err != nil:
		return err
	case done:
		return stage.ErrPublished
	}
	return s.spool.Remove(h)
}

func (s *sink) Sweep(ctx context.Context, run runstate.Token, live []runstate.Handle) error {
	leave, err := s.enter(ctx)
	if err != nil {
		return err
	}
	defer leave()
	return s.spool.Sweep(run, live)
}
