// Package manual has the addresses of the pages that help and error messages cite. A binary is
// installed without the manual, so a relative path would lead nowhere.
package manual

const root = "https://github.com/clinkctl/clinkctl/blob/main/docs/"

// Pages of the manual.
const (
	Index     = root + "README.md"
	JobFile   = root + "reference/job-file.md"
	SQL       = root + "guides/sql.md"
	Functions = root + "reference/functions.md"
	Types     = root + "reference/types.md"

	Mirror     = root + "guides/mirror.md"
	Warehouses = root + "guides/warehouses.md"

	OldDefaults = root + "upgrading.md#one-set-of-defaults"

	columns = root + "guides/columns.md"
	TypeMap = columns + "#mapping-types"

	OtherSources  = root + "guides/other-sources.md"
	ADBCSource    = OtherSources + "#any-database"
	MongoDBSource = OtherSources + "#mongodb"
	HTTPSource    = OtherSources + "#http-downloads"
)

// JobSchema is the JSON Schema of job files. Editors fetch it, so it must not move.
const JobSchema = "https://raw.githubusercontent.com/clinkctl/clinkctl/main/docs/job.schema.json"
