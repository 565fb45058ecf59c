package job

import (
	"regexp"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/message/manual"
	"github.com/clinkctl/clinkctl/stage"
)

// A recipe says how to reach a system that has no connector.
type recipe struct {
	schemes []string
	source  string // the page that has a script to read it, or ""
	loaded  bool   // whether a loader can hand it exported files
}

var recipes = []recipe{
	{
		schemes: []string{"bigquery", "clickhouse", "databricks", "db2", "duckdb", "mssql", "oracle", "redshift", "snowflake", "sqlserver", "teradata", "trino"},
		source:  manual.ADBCSource,
		loaded:  true,
	},
	{schemes: []string{"mongodb"}, source: manual.MongoDBSource, loaded: true},
	{schemes: []string{"http", "https"}, source: manual.HTTPSource},
	{schemes: []string{"delta", "deltalake"}, loaded: true},
}

// systemScheme captures the system in URLs such as mssql+pyodbc://HOST and jdbc:oracle:thin:@HOST.
var systemScheme = regexp.MustCompile(`^(?i:jdbc:(\w+):|(\w+)(?:\+[\w-]+)?://)`)

// recipeFor returns a URL's system and its recipe, which is empty if there is none. Only the system
// may be shown, because the rest of the URL can hold a password.
func recipeFor(url string) (string, recipe) {
	m := systemScheme.FindStringSubmatch(url)
	if m == nil {
		return "", recipe{}
	}

	system := strings.ToLower(m[1] + m[2])
	for _, r := range recipes {
		if slices.Contains(r.schemes, system) {
			return system, r
		}
	}
	return "", recipe{}
}

// sourceRecipe returns the problem with a source that must be read by a script, or "" for any other.
func (d *decoding) sourceRecipe(location string) string {
	url, _ := d.urlOf(location)
	system, r := recipeFor(url)
	if r.source == "" || d.hasConnector(url) {
		return ""
	}
	return "there is no connector for " + system + "://; read it through a script, as in " + r.source
}

// sinkRecipe returns the problem with a destination that needs a loader, or "" for any other.
func (d *decoding) sinkRecipe(location string) string {
	url, _ := d.urlOf(location)
	system, r := recipeFor(url)
	if !r.loaded || d.hasConnector(url) {
		return ""
	}
	return "there is no connector for " + system + "://; export to files, and hand them over with `clinkctl load`, as in " + manual.Warehouses
}

// hasConnector reports whether the program knows a URL's scheme. One that embeds clinkctl may know more.
func (d *decoding) hasConnector(url string) bool {
	return d.env.connectorFor(url) != nil || d.backendOf(url, func(stage.Backend) bool { return true }) != nil
}
