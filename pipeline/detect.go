package pipeline

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/pipeline/internal/streams"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/publish"
)

// detect fills in spec.Source.Detected, logs it and returns a source that reads accordingly.
func (e *Engine) detect(ctx context.Context, spec plan.Plan, src source.Source, previous *previousExport) (plan.Plan, source.Source, error) {
	detector, ok := src.(source.Detector)
	if !ok {
		return spec, src, nil
	}
	found, warnings, err := detector.Detect(ctx)
	if err != nil {
		return spec, src, sourceFailure(err)
	}
	s := &spec.Source
	unusual := len(found.Dialect) > 0 || found.Framing != ""
	if found.Off = s.Detected.Off; s.Detect == nil && (unusual || len(found.Partitions) > 0 || spec.Infer) {
		if found.Off, err = previous.withoutDetection(ctx); err != nil {
			return spec, src, err
		}
		if found.Off && unusual {
			warnings = []string{fmt.Sprintf("the source looks like {%s}, but the job keeps the dialect of its earlier exports; use --set source.detect=true to switch, or false to confirm", describeDialect(found))}
			found.Dialect, found.Framing = nil, ""
		}
	}
	// A declared column that is not in the files can only mean the directory.
	if found.Off && s.Hive == nil && len(found.Partitions) > 0 && len(spec.Columns)+len(spec.Selected) == 0 {
		warnings = append(warnings, fmt.Sprintf("the job keeps its columns, so these partition columns are dropped: %s; "+
			"use --hive-partitioning true --on-schema-change add to export them, or --hive-partitioning false to confirm", strings.Join(found.Partitions, ", ")))
		found.Partitions = nil
	}
	if dialect := describeDialect(found); dialect != "" {
		e.Log.Info("detected " + dialect)
	}
	if len(found.Partitions) > 0 {
		e.Log.Info("detected partition columns: " + strings.Join(found.Partitions, ", "))
	}
	e.warn(warnings)
	changed := found.Off != s.Detected.Off || len(found.Partitions) > 0
	if s.Detected = found; changed {
		src, err = e.bind(ctx, spec, src)
	}
	return spec, src, err
}

// describeDialect lists detected options as they would be written in a job file.
func describeDialect(d plan.Detected) string {
	var parts []string
	if d.Encoding != "" {
		parts = append(parts, "encoding: "+d.Encoding)
	}
	if d.Framing != "" {
		parts = append(parts, "framing: "+d.Framing)
	}
	for _, name := range slices.Sorted(maps.Keys(d.Dialect)) {
		value := strings.NewReplacer("\t", "tab", "'", "''").Replace(d.Dialect[name])
		if name != "skip" && len(value) < len("tab") {
			value = "'" + value + "'"
		}
		parts = append(parts, name+": "+value)
	}
	return strings.Join(parts, ", ")
}

// resolveSource runs detection and inference for a new run. If they fail for a key that is already
// committed, it returns the key's mark instead: the schema may have moved on since.
func (n *newRun) resolveSource(ctx context.Context) (_ *publish.Mark, err error) {
	req := &n.request
	n.streams = streams.Of(req.plan.Of(req.run))
	first := n.streams[0] // the request has the source and the journaled plan of one stream
	first.Source = req.source
	err = n.engine.resolveStreams(ctx, n.streams)
	if req.plan, req.source = first.Plan, first.Source; err != nil {
		if s := req.sequence(); s.recorded && s.once {
			if mark := n.committedMark(ctx); mark != nil {
				return mark, nil
			}
		}
		return nil, err
	}
	if rebound, ok := req.source.(source.Rebinder); ok {
		req.found = new(*req.found)
		req.found.Own, err = rebound.Own()
	}
	return nil, err
}
