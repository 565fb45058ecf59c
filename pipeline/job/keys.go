package job

import (
	"io/fs"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/runstate/vfs"
	"github.com/clinkctl/clinkctl/setting"
	"github.com/clinkctl/clinkctl/stage"
)

// Keys are the keys that Decode takes, as it describes them while it decodes a job that has a section of each kind. What stands under
// the name of a format or a backend is described there. They have no help.
func Keys(kinds []format.Kind, backends []stage.Backend) []setting.Key {
	nowhere := Env{
		Kinds: kinds, Backends: backends,
		Real: func(name string) (string, error) { return name, nil },
		Stat: func(string) (vfs.Info, error) { return vfs.Info{}, fs.ErrNotExist },
	}
	d := &decoding{env: nowhere, where: func(string) Place { return Place{} }}
	d.anyJob(map[string]any{
		"tables": []any{map[string]any{}},
		"source": map[string]any{"path": "/from", "columns": []any{map[string]any{}}},
		"sinks":  []any{map[string]any{"to": "/to"}},
	})
	return d.keys
}
