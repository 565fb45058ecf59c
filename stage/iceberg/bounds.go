//go:build !slim

package iceberg

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"maps"
	"path"
	"strings"
	"sync"

	"github.com/apache/iceberg-go"
	icebergio "github.com/apache/iceberg-go/io"
	"github.com/apache/iceberg-go/table"
	"github.com/twmb/avro/ocf"
)

// tableIO is a fileIO that corrects the manifest lists of one table.
//
// iceberg-go 0.7.0 writes a partition bound of "" as NULL. Readers take that to mean that all values
// are NULL, so a query that filters on the column skips the whole manifest.
type tableIO struct {
	fileIO
	table table.Metadata
}

// Create corrects a manifest list, whose name starts with "snap-", when it is closed.
func (f tableIO) Create(location string) (icebergio.FileWriter, error) {
	if !strings.HasPrefix(path.Base(location), "snap-") {
		return f.fileIO.Create(location)
	}

	w := &bufferedFile{}
	w.flush = sync.OnceValue(func() error {
		list, err := editAvro(w.Bytes(), func(entry map[string]any) bool { return f.dropUUIDBounds(entry) || f.restoreEmptyBounds(entry) })
		if err != nil {
			return fmt.Errorf("write manifest list %s: %w", location, err)
		}
		return f.WriteFile(location, list)
	})
	return w, nil
}

// restoreEmptyBounds sets the missing string bounds of a manifest list's entry to "". If all values
// really are NULL, the bounds are wider than necessary, which changes no query's result.
func (f tableIO) restoreEmptyBounds(entry map[string]any) (changed bool) {
	id, _ := entry["partition_spec_id"].(int32)
	summaries, _ := entry["partitions"].([]any)
	spec := f.table.PartitionSpecByID(int(id))
	if spec == nil || spec.NumFields() != len(summaries) {
		return false
	}

	for i, field := range spec.Fields() {
		summary, _ := summaries[i].(map[string]any)
		if summary == nil || summary["lower_bound"] != nil || field.Transform.String() == "void" {
			continue
		}
		source, ok := f.table.CurrentSchema().FindTypeByID(field.SourceID())
		if ok && field.Transform.ResultType(source).Equals(iceberg.StringType{}) {
			summary["lower_bound"] = []byte{}
			changed = true
			if summary["upper_bound"] == nil {
				summary["upper_bound"] = []byte{}
			}
		}
	}
	return changed
}

// editAvro passes each record of an Avro file to edit. It returns the same file if none changes.
func editAvro(file []byte, edit func(record map[string]any) (changed bool)) ([]byte, error) {
	r, err := ocf.NewReader(bytes.NewReader(file))
	if err != nil {
		return nil, err
	}
	defer r.Close()

	var records []map[string]any
	changed := false
	for {
		var record map[string]any
		if err := r.Decode(&record); errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			return nil, err
		}
		if edit(record) {
			changed = true
		}
		records = append(records, record)
	}
	if !changed {
		return file, nil
	}

	metadata := maps.Clone(r.Metadata())
	maps.DeleteFunc(metadata, func(key string, _ []byte) bool { return strings.HasPrefix(key, "avro.") })
	var edited bytes.Buffer
	w, err := ocf.NewWriter(&edited, r.Schema(), ocf.WithMetadata(metadata), ocf.WithCodec(ocf.DeflateCodec(-1)))
	if err != nil {
		return nil, err
	}
	for _, record := range records {
		if err := w.Encode(record); err != nil {
			return nil, errors.Join(err, w.Close())
		}
	}
	err = w.Close()
	return edited.Bytes(), err
}
