package postgres

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/table/tablename"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
	"github.com/clinkctl/clinkctl/pipeline/sources/changes"
)

// The job's publication tells the server which changes to send. It lists each leaf.
// log_external.go has the rules for an administrator's publication.

// publicationInfo is a row of pg_publication.
type publicationInfo struct {
	Version  string            // changes with the publication's owner and options, but not with its tables
	Comment  string            // identifies the job that created the publication; see ownerPrefix
	Complete bool              // it publishes every kind of change under the names of the leaves
	Owned    bool              // the role has its owner's privileges
	Members  map[string]string // the quoted names of its tables, by OID

	AllTables      bool
	HasSchemas     bool
	OmitsGenerated bool // it lacks stored generated columns, although the server could send them

	isChosen bool // the job's setting publication names it
}

// isExternal reports whether the publication, which may be nil, is an administrator's. The job neither
// alters nor drops such a publication.
func (p *publicationInfo) isExternal() bool {
	if p == nil {
		return false
	}

	wasMadeForJob := strings.HasPrefix(p.Comment, ownerPrefix)
	return p.isChosen || p.AllTables || p.HasSchemas && !wasMadeForJob
}

// publicationName returns the name of the publication that the job reads.
func (b *batch) publicationName() string { return b.log.publicationFor(b.from.Slot) }

func (l *changeLog) publicationFor(slot string) string { return cmp.Or(l.options.Publication, slot) }

// publicationQuery returns the publicationInfo of the publication $1 as JSON.
const publicationQuery = `SELECT json_build_object('version', p.oid || '/' || p.xmin, 'comment', obj_description(p.oid, 'pg_publication'),
		'owned', pg_has_role(pubowner, 'USAGE'),
		'complete', pubinsert AND pubupdate AND pubdelete AND pubtruncate AND NOT pubviaroot,
		'alltables', puballtables, 'omitsgenerated', to_jsonb(p) ->> 'pubgencols' = 'n',
		'hasschemas', EXISTS (SELECT FROM pg_catalog.pg_depend WHERE refclassid = p.tableoid AND refobjid = p.oid
			AND classid = to_regclass('pg_catalog.pg_publication_namespace')),
		'members', (SELECT json_object_agg(c.oid, c.relnamespace::regnamespace || '.' || quote_ident(relname))
			FROM pg_catalog.pg_publication_rel JOIN pg_catalog.pg_class c ON c.oid = prrelid WHERE prpubid = p.oid))
	FROM pg_catalog.pg_publication p WHERE pubname = $1`

// publication returns the publication with the given name, or nil if there is none.
func (l *changeLog) publication(ctx context.Context, name string) (*publicationInfo, error) {
	found, err := queryJSON[publicationInfo](ctx, l.control, publicationQuery, name)
	if len(found) == 0 || err != nil {
		return nil, err
	}

	p := &found[0]
	p.isChosen = name == l.options.Publication
	return p, nil
}

// ownerPrefix starts the comment of a publication that a job has created. The rest of the comment
// is changes.Request.Owner, which identifies the job's destinations.
const ownerPrefix = "clinkctl destination "

// checkOwner returns an error if the publication, which may be nil, was created for other
// destinations than owner. This keeps a job without a position from taking over the slot of another
// job with the same name.
func (p *publicationInfo) checkOwner(name, owner string) error {
	if p != nil && strings.HasPrefix(p.Comment, ownerPrefix) && p.Comment != ownerPrefix+owner {
		return sqldb.Refusef("the slot and publication %s belong to a job with other destinations; give this one another --name or --slot", name)
	}
	return nil
}

// publicationOptions returns the WITH options that the job's publication needs on this server.
func (l *changeLog) publicationOptions() string {
	options := "publish = 'insert, update, delete, truncate', publish_via_partition_root = false"
	if l.version >= 180000 {
		options += ", publish_generated_columns = stored"
	}
	return options
}

// publicationEdit is a change to a publication that runs in its own transaction. Each edit locks at
// most one table, so that it cannot deadlock with a migration.
type publicationEdit struct {
	statement string
	removes   string // the OID of the leaf that it unpublishes, if any

	// An edit that adds a leaf has the publication's name, the Ref of the leaf's table and the
	// leaf's OID.
	publication, table, oid string
}

func statementsOf(edits []publicationEdit) (statements []string) {
	for _, e := range edits {
		statements = append(statements, e.statement)
	}
	return statements
}

// unpublish returns the statement that removes a leaf, given by its quoted name, from a
// publication.
func unpublish(publication, leaf string) string {
	return "ALTER PUBLICATION " + sqldb.Postgres.Quote(publication) + " DROP TABLE ONLY " + leaf + ";"
}

// isNoMember reports whether the statement of unpublish has failed because another session has
// already dropped or unpublished the table.
func isNoMember(err error) bool {
	return errorCode(err) == undefinedObject || errorCode(err) == undefinedTable
}

// publish returns the edits that make the publication p hold exactly the leaves of the given
// tables. The required edits create the publication if p is nil, and add the missing leaves. The
// optional edits remove the leaves that the job no longer exports. owner must need no escaping.
func (l *changeLog) publish(p *publicationInfo, name, owner string, tables []*followed) (required, optional []publicationEdit) {
	quoted := sqldb.Postgres.Quote(name)
	if p == nil {
		p = &publicationInfo{}
		create := fmt.Sprintf("CREATE PUBLICATION %s WITH (%s); COMMENT ON PUBLICATION %[1]s IS '%[3]s';",
			quoted, l.publicationOptions(), ownerPrefix+owner)
		required = append(required, publicationEdit{statement: create})
	}

	wanted := map[string]bool{}
	for _, t := range tables {
		for _, leaf := range t.leaves {
			wanted[leaf.OID] = true
			if !leaf.isPublished() {
				add := "ALTER PUBLICATION " + quoted + " ADD TABLE ONLY " + leaf.Name + ";"
				required = append(required, publicationEdit{statement: add, publication: name, table: t.Table.Ref, oid: leaf.OID})
			}
		}
	}

	for _, oid := range slices.Sorted(maps.Keys(p.Members)) {
		if !wanted[oid] {
			optional = append(optional, publicationEdit{statement: unpublish(name, p.Members[oid]), removes: oid})
		}
	}
	return required, optional
}

// planEdits returns the edits that the publication needs, as publish does. It fails for tables that have to
// wait for an administrator.
func (b *batch) planEdits() (required, optional []publicationEdit, _ error) {
	p := b.publication
	if p.isExternal() {
		return nil, nil, b.checkIncluded()
	}

	if p != nil && b.request.From != nil {
		if err := b.checkPublishable(p); err != nil {
			return nil, nil, err
		}
	}
	if err := b.checkFirstTables(p); err != nil {
		return nil, nil, err
	}

	required, optional = b.log.publish(p, b.from.Slot, b.request.Owner, b.tables)
	return required, b.keepPostponed(optional), nil
}

// keepPostponed removes the edits that would unpublish a postponed table, which the job still
// selects but leaves out of this run. The role may be unable to publish such a table again, and
// Protect keeps it writable meanwhile.
func (b *batch) keepPostponed(edits []publicationEdit) []publicationEdit {
	selected := map[string]bool{}
	for _, t := range b.listed {
		for _, s := range t.stores {
			selected[s.oid] = true
		}
	}

	return slices.DeleteFunc(edits, func(e publicationEdit) bool { return selected[e.removes] })
}

// lockAlone runs a statement that locks one table, in a transaction of its own. If check is not
// nil, it is called before the commit.
func (l *changeLog) lockAlone(ctx context.Context, limit time.Duration, statement string, check func() error) error {
	return l.transact(ctx, withLockLimit(limit, statement), check)
}

// withLockLimit surrounds a statement that locks one table with the timeouts of its transaction.
//
// The statement waits for its lock a little longer than deadlock_timeout, after which autovacuum
// gives way, but at most for limit. A concurrent index build waits for this transaction even while
// the transaction has no lock, so the two can deadlock. With so short a wait, either this session
// finds the deadlock first, or it has given up before the index build looks for one.
func withLockLimit(limit time.Duration, statement string) string {
	const limited = `SELECT set_config('lock_timeout', least(setting::int * 1.2, %d)::int::text, true)
		FROM pg_catalog.pg_settings WHERE name = 'deadlock_timeout'; %s`
	return fmt.Sprintf(limited, limit.Milliseconds(), statement) + briefWait
}

// applyEdits makes the edits that publish has returned. isNew means that the first required edit
// creates the publication.
func (b *batch) applyEdits(ctx context.Context, isNew bool, required, optional []publicationEdit) error {
	l := b.log
	// A new publication has a request of its own, so that Undo knows of it whatever happens to the rest.
	adds := required
	if isNew {
		if _, err := l.editPublication(ctx, required[0]); err != nil {
			return explainEdit(err, required[0], required)
		}
		l.created.publication = b.from.Slot
		adds = required[1:]
	}

	made, err := l.editPublication(ctx, adds...)
	if err != nil {
		// The connection may have failed after the last commit.
		remaining := adds[min(made, len(adds)-1):]
		if isNew { // the publication is removed again after the failure, so it needs all edits
			return explainEdit(err, remaining[0], required)
		}
		return explainEdit(err, remaining[0], remaining)
	}

	// A table that cannot be unpublished now is left for a later run.
	for _, e := range optional {
		err := l.lockAlone(ctx, publishTimeout, e.statement, nil)
		canWait := denied(err) || isLockFailure(err) || isNoMember(err)
		if err != nil && !canWait {
			return fmt.Errorf("unpublish a table: %w", err)
		}
	}
	return nil
}

// explainEdit describes the failure of a required edit. remaining has the edits that are still needed.
func explainEdit(err error, failed publicationEdit, remaining []publicationEdit) error {
	switch {
	case denied(err):
		return sqldb.Refusef("the role may not publish the tables (%v); if a publication has them already, name it with %s. "+
			"Otherwise have their owner run, one by one: %s",
			err, advice.Value("publication", "NAME"), strings.Join(statementsOf(remaining), " "))
	case errorCode(err) == undefinedTable, errors.Is(err, errUnwritable):
		return changes.ErrRetry
	case isLockFailure(err):
		return tablename.Wrap(failed.table, fmt.Errorf("cannot publish it while %w", changes.ErrInUse))
	}
	return fmt.Errorf("publish the tables: %w", err)
}

// checkPublishable returns an error for each unpublished table that the job cannot publish itself,
// under on_schema_change: follow. Each error names its table, so that the run can go on with the
// other tables.
func (b *batch) checkPublishable(p *publicationInfo) error {
	var problems []error
	for _, t := range b.tables {
		mayPublish := b.log.options.Create && b.log.mayPublish(p, t)
		if mayPublish || !t.Plan.Follow {
			continue
		}

		if required, _ := b.log.publish(p, b.from.Slot, "", []*followed{t}); len(required) > 0 {
			needs := advice.Plain("a role that owns it and the publication")
			if !b.log.options.Create {
				needs = advice.Textf("%s and %s", advice.Flags("--create-slot"), needs)
			}
			statements := strings.Join(append(t.identityStatements(), statementsOf(required)...), " ")
			problem := sqldb.Refusef("it is not published, for which the job needs %s; "+
				"leave it out with %s, or have an administrator run: %s",
				needs, advice.Key("source.exclude_tables"), advice.Statement(cause.Unpublished, statements))
			problems = append(problems, tablename.Wrap(t.Table.Ref, problem))
		}
	}

	return errors.Join(problems...)
}
