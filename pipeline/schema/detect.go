package schema

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
)

// detect fills in spec.Source.Detected, logs it and returns a source that reads accordingly.
func (resolver *Resolver) detect(ctx context.Context, spec plan.Plan, src source.Source, previous *previousExport) (plan.Plan, source.Source, error) {
	detector, ok := src.(source.Detector)
	if !ok {
		return spec, src, nil
	}
	found, warnings, err := detector.Detect(ctx)
	if err != nil {
		return spec, src, outcome.SourceFailure(err)
	}

	s := &spec.Source
	unusual := len(found.Dialect) > 0 || found.Framing != ""
	found.Off = s.Detected.Off
	dependsOnDetection := unusual || len(found.Partitions) > 0 || spec.Infer
	if s.Detect == nil && dependsOnDetection {
		if found.Off, err = previous.withoutDetection(ctx); err != nil {
			return spec, src, err
		}
		if found.Off && unusual {
			kept := message.Warnf("dialect", "the source looks like {%s}, but the job keeps the dialect of its earlier exports", describeDialect(found))
			warnings = message.List{kept.WithFix("use --set source.detect=true to switch, or false to confirm")}
			found.Dialect = nil
			found.Framing = ""
		}
	}

	// A declared column that is not in the files can only mean the directory.
	if found.Off && s.Hive == nil && len(found.Partitions) > 0 && len(spec.Columns)+len(spec.Selected) == 0 {
		dropped := message.Warnf("missing_column", "the job keeps its columns, so these partition columns are dropped: %s", strings.Join(found.Partitions, ", ")).
			WithFix("use %s to export them, or %s to confirm",
				advice.Flags("--hive-partitioning true", "--on-schema-change add"), advice.Flags("--hive-partitioning false"))
		warnings = append(warnings, dropped)
		found.Partitions = nil
	}

	if dialect := describeDialect(found); dialect != "" {
		resolver.Log.Info("detected " + dialect)
	}
	if len(found.Partitions) > 0 {
		resolver.Log.Info("detected partition columns: " + strings.Join(found.Partitions, ", "))
	}
	for _, warning := range warnings {
		warning.AboutOutput().Log(resolver.Log)
	}

	changed := found.Off != s.Detected.Off || len(found.Partitions) > 0
	s.Detected = found
	if changed {
		src, err = resolver.Bind(ctx, spec, src)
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
