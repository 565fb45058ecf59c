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
	Schemas   = root + "reference/schemas.md"

	ChangeCapture  = root + "guides/change-capture.md"
	Warehouses     = root + "guides/warehouses.md"
	HostedServices = root + "operations/hosted-services.md"

	OtherSources  = root + "guides/other-sources.md"
	ADBCSource    = OtherSources + "#any-database"
	MongoDBSource = OtherSources + "#mongodb"
	HTTPSource    = OtherSources + "#http-downloads"
)

// JobSchema is the JSON Schema of job files. Editors fetch it, so it must not move.
const JobSchema = "https://raw.githubusercontent.com/clinkctl/clinkctl/main/docs/job.schema.json"
