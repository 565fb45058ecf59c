package postgres

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/message/shell"
	"github.com/clinkctl/clinkctl/internal/table/tablename"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
)

// A leaf's replica identity is the set of columns whose previous values the log has for an update or
// delete: by default the primary key, and with REPLICA IDENTITY FULL all columns.

// check returns the reasons why the table's changes cannot be captured without harming the source
// or losing values, or nil. secured means that a row-level security policy applies to the role.
func (t *followed) check(secured bool, publication string) error {
	problems := t.Problems()
	problem := func(format string, args ...any) { problems = append(problems, t.Problem(format, args...)) }
	if secured {
		problem("row-level security would hide rows from its copy but not from the log; use a role with BYPASSRLS, or exclude it")
	}

	var unlogged []string
	for _, c := range t.root.Columns {
		if c.Unlogged && t.Needs.Reads(c.Name) {
			unlogged = append(unlogged, c.Name)
		}
	}
	if len(unlogged) > 0 {
		problem("the log lacks its generated column %s; %s", strings.Join(unlogged, ", "), t.leaveOutAdvice(unlogged))
	}

	tableProblems := len(problems)
	for _, leaf := range t.leaves {
		switch reason := t.needsFull(leaf); {
		case leaf.Kind != ordinaryTable || leaf.Unlogged:
			problem("the log has no changes of %s, which is unlogged, foreign or a view; exclude it", leaf.Name)
		case leaf.Filtered:
			problem("the publication filters the rows or columns of %s; publish all of it, and filter in the job", leaf.Name)
		case leaf.Deferrable && t.Needs.Mirrored():
			problem("the primary key of %s is deferrable, so its changes cannot be applied by key; exclude it", leaf.Name)
		case leaf.virtualConflict(publication) != "":
			problem("%s", leaf.virtualConflict(publication))
		case reason != "" && !leaf.allowsFull():
			problem("%s, but REPLICA IDENTITY FULL would make updates of %s fail, because the publication %s omits some of its columns; change the job or the table, or %s",
				reason, leaf.Name, cmp.Or(leaf.AgainstFull, publication), leaf.excludeAdvice(publication))
		}
	}

	// A missing REPLICA IDENTITY FULL is a problem only if the job cannot set it. It is not
	// reported if a leaf is unusable anyway.
	leavesAreUsable := len(problems) == tableProblems
	if lacking := t.lackingFull(); len(lacking) > 0 && leavesAreUsable {
		first := lacking[0]
		statements := strings.Join(t.identityStatements(), " ")
		maySet := t.Plan.Incremental.Changes.SetReplicaIdentity
		if !maySet {
			statements = cmp.Or(t.indexIdentity(), statements)
		}

		switch {
		case !allOwned(lacking):
			problem("%s, and %s applies only to tables that the role owns; %s, or have its owner run: %s", t.needsFull(first),
				advice.Key("set_replica_identity"), first.excludeAdvice(publication), advice.Statement(cause.NotOwner, statements))
		case !maySet:
			problem("%s; give it REPLICA IDENTITY FULL with %s. Otherwise %s, or have its owner run: %s", t.needsFull(first),
				advice.Value("set_replica_identity", "true").Fixing(cause.ReplicaIdentity), first.excludeAdvice(publication),
				advice.Statement(cause.ReplicaIdentity, statements))
		}
	}

	return errors.Join(problems...)
}

// allOwned reports whether the role has the owner's privileges on all the relations.
func allOwned(relations []relationInfo) bool {
	return !slices.ContainsFunc(relations, func(r relationInfo) bool { return !r.Owned })
}

// hasVirtual reports whether the relation has a virtual generated column.
func (r relationInfo) hasVirtual() bool {
	return slices.ContainsFunc(r.Columns, func(c columnInfo) bool { return c.Virtual })
}

// allowsFull reports whether a published leaf would stay writable with REPLICA IDENTITY FULL.
func (r relationInfo) allowsFull() bool { return r.AgainstFull == "" && !r.hasVirtual() }

// virtualConflict returns a message if a leaf has both REPLICA IDENTITY FULL and a virtual
// generated column, with which it cannot be updated while it is published. Otherwise it returns "".
func (r relationInfo) virtualConflict(publication string) string {
	if !r.Full || !r.hasVirtual() {
		return ""
	}
	return r.Name + " has REPLICA IDENTITY FULL and a virtual generated column, so its updates and deletes fail while it is published; " +
		"replace the column with a stored one, or " + r.excludeAdvice(publication)
}

// excludeAdvice tells the user how to remove a leaf's table from the job and, if the leaf is
// published, from the publication.
func (r relationInfo) excludeAdvice(publication string) string {
	if r.Member == "" {
		return "leave the table out with --exclude-tables"
	}
	return "leave the table out with --exclude-tables and run `" + unpublish(publication, r.Name) + "`"
}

// leaveOutAdvice tells the user how to export the table without some columns. If the job has a
// select list, it suggests no replacement, because that list may hide other columns.
func (t *followed) leaveOutAdvice(columns []string) advice.Text {
	var quoted []string
	for _, name := range columns {
		if slices.Contains(t.Table.PrimaryKey, name) {
			return advice.Plain("it is part of the key, so exclude the table")
		}
		if t.Needs.Names(name) {
			return advice.Plain("remove it from the job's settings for this table")
		}
		quoted = append(quoted, sqldb.Postgres.Quote(name))
	}

	follow := advice.Flags("--on-schema-change follow")
	list := "* EXCLUDE (" + strings.Join(quoted, ", ") + ")"
	switch {
	case t.Plan.Select != "":
		return advice.Textf("leave it out with %s, or in this table's select list", follow)
	case t.Plan.Sinks[0].Under == "": // a job of one table
		return advice.Textf("leave it out with %s, or with `--select %s`", follow, shell.Quote(list))
	}
	return advice.Textf("leave it out with %s, or in the table's entry of the job file: `tables: [{match: [%q], select: %q}]`",
		follow, tablename.Exact(t.Table.Ref), list)
}

// needsFull returns the reason why a leaf needs REPLICA IDENTITY FULL, or "" if its current replica
// identity is enough for the job.
func (t *followed) needsFull(leaf relationInfo) string {
	switch {
	case leaf.Full:
		return ""
	case leaf.Nothing && leaf.isPublished():
		return leaf.Name + " has REPLICA IDENTITY NOTHING, so the publication makes its updates and deletes fail"
	case leaf.Nothing:
		return leaf.Name + " has REPLICA IDENTITY NOTHING, so publishing it would make the application's updates and deletes fail"
	case leaf.Identity == nil && leaf.Member != "":
		return leaf.Name + " has lost its key, so the publication now makes its updates and deletes fail"
	case leaf.Identity == nil && leaf.isPublished():
		return leaf.Name + " has no primary key that the log can use, so the publication makes its updates and deletes fail"
	case leaf.Identity == nil:
		return leaf.Name + " has no primary key that the log can use, so publishing it would make the application's updates and deletes fail"
	}

	// Search backward, because the newest column is the likeliest cause.
	for _, c := range slices.Backward(t.root.Columns) {
		switch {
		case slices.Contains(leaf.Identity, c.Name): // the log always has this column
		case t.Needs.Previous(c.Name):
			return fmt.Sprintf("the job's key, filter or partitioning needs the previous value of column %s, which the log omits", c.Name)
		case c.Large && leaf.Toasts && t.Needs.Value(c.Name):
			return fmt.Sprintf("the job needs whole rows, but the log omits large values of column %s from updates that keep them", c.Name)
		}
	}

	// A leaf without a primary key keeps its identity index, because a job of one table has no
	// record by which it could go on using that index as its key.
	if t.Plan.Incremental.Changes.FullIdentities && leaf.allowsFull() && leaf.Keyed {
		return "the job asks for REPLICA IDENTITY FULL on all tables"
	}
	return ""
}
