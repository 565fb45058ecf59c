// Package access describes what a table or query means to a database user, so that a job can tell a
// rotated user from one who reads other rows.
//
// A job's stored identity includes its source's user. Request.CheckUser compares the current user's
// [Access] with the one that an earlier run has recorded. If they agree, SamePlan accepts that run, and
// position/users.go continues its sequence.
package access

import (
	"context"
	"regexp"
)

// Access is what one user reads. Runs store the fields that have a JSON name.
type Access struct {
	// Schemas has the schema of each table that the user's search path finds, by the table's name.
	Schemas map[string]string `json:"schemas,omitempty"`
	// PerUser means that the rows may depend on the user, as under row-level security.
	PerUser bool `json:"per_user,omitempty"`

	Ambiguous []string `json:"-"` // the names in Schemas that another schema has too
	Secured   bool     `json:"-"` // a table has row-level security, even if this user bypasses it
}

// Moved returns a table that has another schema than in the Schemas of an earlier run, or "".
func (a Access) Moved(earlier map[string]string) string {
	for name, schema := range a.Schemas {
		if was := earlier[name]; was != "" && was != schema {
			return name
		}
	}
	return ""
}

// Reporter is a source of one table or query.
type Reporter interface {
	// Access takes the snapshot if there is none. It returns nil if the database has no users.
	Access(ctx context.Context) (*Access, error)
}

var (
	urlUser       = regexp.MustCompile(`^((?:postgres|postgresql|mysql|mariadb)://)[^/?@]*@`)
	userFunctions = regexp.MustCompile(`(?i)\b((current|session|system)_user|current_(role|schema|setting)|pg_has_role)\b|\buser\s*\(|=\s*\(?user($|[\s):;])`)
)

// WithoutUser removes the user from a database's redacted URL. Other addresses stay as they are.
func WithoutUser(url string) string { return urlUser.ReplaceAllString(url, "$1") }

// NamesUser reports whether SQL asks for the current user or its settings.
func NamesUser(sql string) bool { return userFunctions.MatchString(sql) }
