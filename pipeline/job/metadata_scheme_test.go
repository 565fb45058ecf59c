package job_test

import (
	"testing"

	"github.com/clinkctl/clinkctl/setting"
	"github.com/clinkctl/clinkctl/stage"
)

func TestMetadataOfDirectoryNamedLikeScheme(t *testing.T) {
	env := world{}.env("")
	env.Backends = append(env.Backends, stage.Backend{Name: "sftp", Scheme: "sftp", Options: []setting.Key{{Path: "metadata_to"}},
		Expand: func(to string, _ m, _ int64) (stage.Place, error) { return stage.Place{To: to}, nil }})
	settings := good()
	settings["sinks"] = []any{m{"to": "sftp", "metadata_to": "/records"}}
	if _, problems := decode(t, settings, at7(""), env); problems != nil {
		t.Error(problems)
	}
}
