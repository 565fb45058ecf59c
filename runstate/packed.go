package runstate

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/clinkctl/clinkctl/runstate/internal/delta"
)

// A packed first record has the two fields that grow with a job's tables in a compressed form. Readers
// get an ordinary Begun.
//
//	{"at":…,"begun":{"journal":9,…,"plan":null,…},"packed":{"base":…,"plan":…,"streams":…}}

// manyStreams is the number of streams from which a record is packed even without a base.
const manyStreams = 256

// packedRecord is the stored form of such a first record.
type packedRecord struct {
	Record
	Packed struct {
		Base    BaseID `json:"base,omitempty"`
		Plan    []byte `json:"plan"`    // gzip of the delta against the base, or against the empty text
		Streams []byte `json:"streams"` // gzip of one line of JSON for each
	} `json:"packed"`
}

// packedLine returns the first line of a journal in its packed form.
func packedLine(r Record) (_ []byte, err error) {
	b := *r.Begun
	stored := packedRecord{Record: Record{At: r.At, Begun: &b}}
	if b.Base != nil {
		stored.Packed.Base = b.Base.ID
	}

	stored.Packed.Plan, err = packPlan(b.Base, b.Plan)
	if err != nil {
		return nil, fmt.Errorf("encode the plan: %w", err)
	}
	stored.Packed.Streams, err = packStreams(b.Streams)
	if err != nil {
		return nil, fmt.Errorf("encode the tables: %w", err)
	}
	b.Plan, b.Streams = nil, nil

	text, err := encodeJSON(stored)
	if err != nil {
		return nil, err
	}
	line, _ := appendLine(nil, 0, text)
	return line, nil
}

// decodePacked decodes the JSON of a packedLine. If bases is nil, the record has no plan.
func decodePacked(text []byte, bases BaseReader) (_ Record, err error) {
	var stored packedRecord
	if err := decodeStrict(text, &stored); err != nil {
		return Record{}, err
	}
	b := stored.Begun
	if b == nil {
		return Record{}, errors.New("the first record is not begun")
	}

	b.Streams, err = unpackStreams(stored.Packed.Streams)
	if err != nil || bases == nil {
		return stored.Record, err
	}

	if id := stored.Packed.Base; id != "" {
		b.Base, err = bases.Load(id)
		if err != nil {
			return Record{}, err
		}
	}
	b.Plan, err = unpackPlan(b.Base, stored.Packed.Plan)
	return stored.Record, err
}

// plan returns the text of a base, which is empty for nil.
func (base *Base) plan() ([]byte, error) {
	if base == nil {
		return nil, nil
	}
	return decompress(base.Stored)
}

func packPlan(base *Base, plan []byte) ([]byte, error) {
	earlier, err := base.plan()
	if err != nil {
		return nil, err
	}
	return compress(delta.Encode(earlier, plan)), nil
}

func unpackPlan(base *Base, packed []byte) ([]byte, error) {
	earlier, err := base.plan()
	if err != nil {
		return nil, err
	}
	steps, err := decompress(packed)
	if err != nil {
		return nil, err
	}
	return delta.Apply(earlier, steps)
}

func packStreams(streams []Stream) ([]byte, error) {
	var packed bytes.Buffer
	zipped := gzip.NewWriter(&packed)
	encoder := json.NewEncoder(zipped)
	encoder.SetEscapeHTML(false)
	for _, stream := range streams {
		if err := encoder.Encode(stream); err != nil {
			return nil, err
		}
	}

	err := zipped.Close()
	return packed.Bytes(), err
}

func unpackStreams(packed []byte) ([]Stream, error) {
	unzipped, err := gzip.NewReader(bytes.NewReader(packed))
	if err != nil {
		return nil, err
	}
	decoder := json.NewDecoder(unzipped)
	decoder.DisallowUnknownFields()

	var streams []Stream
	for {
		var stream Stream
		switch err := decoder.Decode(&stream); {
		case err == io.EOF:
			return streams, nil
		case err != nil:
			return nil, err
		}

		stream.Columns = slices.Clone(stream.Columns) // the decoder leaves up to half of the capacity unused
		streams = append(streams, stream)
	}
}

func compress(text []byte) []byte {
	var packed bytes.Buffer
	zipped := gzip.NewWriter(&packed)
	_, _ = zipped.Write(text) // writing to a buffer cannot fail
	_ = zipped.Close()
	return packed.Bytes()
}

func decompress(packed []byte) ([]byte, error) {
	unzipped, err := gzip.NewReader(bytes.NewReader(packed))
	if err != nil {
		return nil, err
	}
	return io.ReadAll(unzipped)
}
