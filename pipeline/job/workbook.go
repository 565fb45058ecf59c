package job

import (
	"context"
	"io"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/text/textinput"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/setting"
)

// allowsWorkbook reports whether a source that is named like a workbook is read as one. A CSV option
// that sheets lack, such as a delimiter, means that it is misnamed text. With the others, its content decides.
func (d *decoding) allowsWorkbook(s *section, src plan.Source, at string) bool {
	i := slices.IndexFunc(d.env.Kinds, func(k format.Kind) bool { return k.Name == textinput.Workbook })
	if i < 0 {
		return false
	}

	given, _ := s.values["csv"].(map[string]any)
	for name := range given {
		if !slices.ContainsFunc(d.env.Kinds[i].Options(), func(k setting.Key) bool { return k.Path == name }) {
			return false
		}
	}

	cannotInspect := src.DownloadTo != "" || src.PGP != nil
	return len(given) == 0 || cannotInspect || !d.env.startsAsText(src, plan.ExpandRun(at, d.next))
}

// startsAsText reports whether the first file at a location can be read, and is no container.
func (e Env) startsAsText(src plan.Source, at string) bool {
	start := e.firstBytes(src, at, 4)
	const zipSignature, oleSignature = "PK\x03\x04", "\xd0\xcf\x11\xe0"
	return start != "" && start != zipSignature && start != oleSignature
}

// firstBytes returns the start of the first file at a location, or "" if that much cannot be read.
func (e Env) firstBytes(src plan.Source, at string, n int) string {
	i := e.storeIndex(at)
	if i < 0 {
		return ""
	}

	ctx, cancel := context.WithTimeout(context.Background(), listTimeout)
	defer cancel()
	store, err := e.Backends[i].Store(ctx, src.Place())
	if err != nil || store == nil {
		return ""
	}

	names, _ := store.List(ctx, at) // reading the source reports the errors

	// A name that starts with ~$ is the lock file of a workbook that is open in Excel.
	if len(names) == 0 || strings.HasPrefix(path.Base(names[0]), "~$") {
		return ""
	}

	file, err := store.Open(ctx, names[0], "", 0)
	if err != nil {
		return ""
	}
	defer file.Close()

	start := make([]byte, n)
	if _, err := io.ReadFull(file, start); err != nil {
		return ""
	}
	return string(start)
}

// shareCSVOptions moves the csv options of a workbook source to its own section, so that flags such
// as --skip, and the advice that names them, apply to sheets too.
func (s *section) shareCSVOptions(formatName string) {
	shared, ok := s.values["csv"].(map[string]any)
	own, isMapping := s.values[formatName].(map[string]any)
	malformed := !isMapping && s.values[formatName] != nil
	if formatName != textinput.Workbook || !ok || malformed {
		return
	}
	options := map[string]any{}
	maps.Copy(options, own)
	maps.Copy(options, shared)
	s.values = maps.Clone(s.values)
	s.values[formatName] = options
	delete(s.values, "csv")
}
