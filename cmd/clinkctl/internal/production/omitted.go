package production

import (
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/wiring"
	"github.com/clinkctl/clinkctl/stage"
)

// omitOptional adds a placeholder for each backend of full.go.
func omitOptional(w *wiring.Wiring) {
	w.Omit(stage.Backend{Name: "gcs", Scheme: "gs"}, "Google Cloud Storage")
	w.Omit(stage.Backend{Name: "azure", Scheme: "az"}, "Azure Blob Storage")
	w.Omit(stage.Backend{Name: "iceberg", Scheme: "iceberg+https", Aliases: []string{"iceberg+http", "iceberg+sqlite"},
		Namespaces:   stage.NamespaceRequired,
		SinkKeys:     []string{"partition_by", "max_folders", "max_file_bytes", "s3", "gcs", "azure", "hdfs", "webhdfs"},
		Capabilities: func(stage.Place) stage.Capabilities { return stage.Capabilities{} }}, "Iceberg")
}
