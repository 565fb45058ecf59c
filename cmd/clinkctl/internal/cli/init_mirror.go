package cli

import (
	"fmt"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/ui"
	"github.com/clinkctl/clinkctl/internal/message/manual"
)

const mirrorTemplate = `# Keeps a copy of a PostgreSQL, MySQL or MariaDB database current.
# To prepare the server or hosted service, start with ` + manual.Mirror + `
#
#   clinkctl doctor %[1]s    checks both servers and roles
#   clinkctl run %[1]s       copies the tables, and later applies their changes; schedule it

mirror: true
source:
  path: env:SOURCE_URL       # this variable has postgres://USER:PASSWORD@HOST/DATABASE, or mysql://...
  # exclude_tables: ["*.tmp_*"]
sinks:
  - to: env:MIRROR_URL       # another database, in the same form

# These are the defaults; clinkctl plan shows them all.
# commit: checkpoint         # copy large tables in steps, so that an interruption costs only one
# keep_definitions: true     # keep the source's indexes, enums and collations
# postpone_after: 1h         # wait this long for a locked table, which otherwise needs a new copy

# To read a PostgreSQL publication that an administrator maintains, instead of creating one:
# publication: NAME

# To copy everything again if the source has discarded its log, instead of stopping. Some restores
# of the source look the same, and the copy then erases the rows that only the mirror has.
# on_log_gap: copy
`

// mirrorJob renders the job file that init --mirror creates.
func mirrorJob(name string) string {
	return schemaLine + fmt.Sprintf(mirrorTemplate, ui.ShellQuote(name))
}
