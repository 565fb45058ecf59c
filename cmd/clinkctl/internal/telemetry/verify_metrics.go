package telemetry

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/atomicfile"
	"github.com/clinkctl/clinkctl/internal/health"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/pipeline"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/command/verify"
)

var labelEscaper = strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`)

// WriteVerifyMetrics reports a comparison of tables beside the job's metrics file, which every run
// replaces. Failures are only logged.
func WriteVerifyMetrics(e *pipeline.Engine, pattern, job string, code outcome.Code, verdict health.Verdict, tables []verify.ComparedTable) {
	var text strings.Builder
	gauge := func(name, help string) string {
		fmt.Fprintf(&text, "# HELP %s %s\n# TYPE %s gauge\n", name, help, name)
		return samplePrefix(name, job)
	}
	compared := slices.DeleteFunc(slices.Clone(tables), func(t verify.ComparedTable) bool { return t.Skipped != "" })
	fmt.Fprintf(&text, "%s%d\n", gauge("clinkctl_verify_exit_code", "Exit code of the job's last comparison with its source."), code)
	fmt.Fprintf(&text, "%s%d\n", gauge("clinkctl_verify_timestamp_seconds", "Time at which that comparison ended."), e.Patience.Now().Unix())
	fmt.Fprintf(&text, "%s%d\n", gauge("clinkctl_verify_skipped_tables", "Tables that it skipped."), len(tables)-len(compared))
	gauge("clinkctl_verify_findings", "Findings in the verdict of that comparison, by kind.")
	text.WriteString(findingSamples("clinkctl_verify_findings", job, verdict.Findings, nil))
	prefix := strings.TrimSuffix(gauge("clinkctl_verify_rows", "Rows of each table, by the result of that comparison."), "} ")
	for _, t := range compared {
		rows := map[string]int64{"equal": t.Equal, "missing": t.Missing.Rows, "extra": t.Extra.Rows, "altered": t.Altered.Rows, "set_aside": t.SetAside, "kept": t.Kept}
		for _, result := range slices.Sorted(maps.Keys(rows)) {
			fmt.Fprintf(&text, "%s,table=\"%s\",destination=\"%s\",result=%q} %d\n", prefix, labelEscaper.Replace(t.Table), labelEscaper.Replace(t.To), result, rows[result])
		}
	}
	writeBeside(e, pattern, job, "verify", text.String())
}

// writeBeside writes a command's metrics to a file that is named like the job's, with the command's kind
// before the extension. It only logs a failure.
func writeBeside(e *pipeline.Engine, pattern, job, kind, text string) {
	name := strings.TrimSuffix(strings.ReplaceAll(pattern, "{job}", job), ".prom") + "." + kind + ".prom"
	if err := atomicfile.Write(name, text); err != nil {
		message.Warnf("not_recorded", "cannot write the metrics").Log(e.Log, "file", name, "error", err)
	}
}
