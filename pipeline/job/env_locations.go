package job

import (
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/location"
	"github.com/clinkctl/clinkctl/stage"
)

// locationPaths are the settings that take env:NAME, without the indexes of lists.
var locationPaths = []string{".source.path", ".sinks.to", ".sinks.manifest_to", ".sinks.metadata_to", ".sinks.staging", ".rejects_to"}

// envLocations says what the variable of env:NAME may hold.
const envLocations = "a URL (see clinkctl backends), or a path that starts with / or ./"

var explicitPath = regexp.MustCompile(`^\.{0,2}/`)

// withEnvLocations returns a copy of the setting at a path, with FileLocation applied to its locations.
func (e Env) withEnvLocations(path string, value any) any {
	switch v := value.(type) {
	case map[string]any:
		v = maps.Clone(v)
		for name := range v {
			v[name] = e.withEnvLocations(path+"."+name, v[name])
		}
		return v
	case []any:
		v = slices.Clone(v)
		for i := range v {
			v[i] = e.withEnvLocations(path, v[i])
		}
		return v
	case string:
		if slices.Contains(locationPaths, path) {
			return e.FileLocation(v)
		}
	}
	return value
}

// FileLocation resolves env:NAME if the variable holds a location of files, and otherwise returns text.
// Such a location is stored and shown, whereas any other value may be a secret.
func (e Env) FileLocation(text string) string {
	m := envReference.FindStringSubmatch(text)
	if m == nil || e.Getenv == nil {
		return text
	}
	value := strings.TrimSpace(e.Getenv(m[1]))
	url, _, _ := location.Azure(location.Local(value))
	storesFiles := func(b stage.Backend) bool { return b.Capabilities == nil && scheme.FindString(url) == b.Scheme+"://" }
	if explicitPath.MatchString(url) || slices.ContainsFunc(e.Backends, storesFiles) {
		return value
	}
	return text
}
