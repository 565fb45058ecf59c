package postgres

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/advice"
	"github.com/clinkctl/clinkctl/internal/tablename"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
)

// publicationInfo is a row of pg_publication.
type publicationInfo struct {
	Version  string // changes with its options, but not with its tables
	Comment  string
	Complete bool // it has every kind of change, under the names of the leaves, for a list of tables
	Owned    bool // the role has its owner's privileges
	Members  map[string]string
}

const publicationQuery = `SELECT json_build_object('version', p.oid || '/' || p.xmin, 'comment', obj_description(p.oid, 'pg_publication'),
		'owned', pg_has_role(pubowner, 'USAGE'),
		'complete', pubinsert AND pubupdate AND pubdelete AND pubtruncate AND NOT pubviaroot AND NOT puballtables AND to_jsonb(p) ->> 'pubgencols' IS DISTINCT FROM 'n',
		'members', (SELECT json_object_agg(c.oid, c.relnamespace::regnamespace || '.' || quote_ident(relname))
			FROM pg_catalog.pg_publication_rel JOIN pg_catalog.pg_class c ON c.oid = prrelid WHERE prpubid = p.oid))
	FROM pg_catalog.pg_publication p WHERE pubname = $1`

// publication returns nil if there is none.
func (l *changeLog) publication(ctx context.Context, name string) (*publicationInfo, error) {
	found, err := queryJSON[publicationInfo](ctx, l.control, publicationQuery, name)
	if len(found) == 0 || err != nil {
		return nil, err
	}
	return &found[0], nil
}

const ownerPrefix = "clinkctl destination "

// checkOwner keeps a job without a position from taking over the slot of another with the same name.
func (p *publicationInfo) checkOwner(name, owner string) error {
	if p != nil && strings.HasPrefix(p.Comment, ownerPrefix) && p.Comment != ownerPrefix+owner {
		return sqldb.Refusef("the slot and publication %s belong to a job with other destinations; give this one another --name or --slot", name)
	}
	return nil
}

func (l *changeLog) publicationOptions() string {
	options := "publish = 'insert, update, delete, truncate', publish_via_partition_root = false"
	if l.version >= 180000 {
		options += ", publish_generated_columns = stored"
	}
	return options
}

// publish returns the statements that make a publication, which may be nil, hold the tables. Those in
// optional only remove the tables that the job no longer exports. name and owner need no escaping.
func (l *changeLog) publish(p *publicationInfo, name, owner string, tables []*followed) (required, optional []string) {
	var missing []string
	wanted := map[string]bool{}
	for _, t := range tables {
		for _, leaf := range t.leaves {
			if wanted[leaf.OID] = true; leaf.Member == "" {
				missing = append(missing, "ONLY "+leaf.Name)
			}
		}
	}
	quoted, list := sqldb.Postgres.Quote(name), " TABLE "+strings.Join(missing, ", ")
	if p == nil {
		if list = " FOR" + list; len(missing) == 0 {
			list = ""
		}
		return []string{fmt.Sprintf("CREATE PUBLICATION %s%s WITH (%s);", quoted, list, l.publicationOptions()),
			fmt.Sprintf("COMMENT ON PUBLICATION %s IS '%s';", quoted, ownerPrefix+owner)}, nil
	}
	if len(missing) > 0 {
		required = append(required, "ALTER PUBLICATION "+quoted+" ADD"+list+";")
	}
	for oid, table := range p.Members {
		if !wanted[oid] {
			optional = append(optional, "ALTER PUBLICATION "+quoted+" DROP TABLE ONLY "+table+";")
		}
	}
	slices.Sort(optional)
	return required, optional
}

// checkNewTables refuses each new table that the job cannot publish, so that the others can do without it.
func (b *batch) checkNewTables(p *publicationInfo) error {
	var problems []error
	for _, t := range b.tables {
		_, known := b.from.Tables[t.Table.Ref]
		mayPublish := b.log.options.Create && p.Owned && allOwned(t.leaves)
		if known || mayPublish || !t.Plan.Follow {
			continue
		}
		if required, _ := b.log.publish(p, b.from.Slot, "", []*followed{t}); len(required) > 0 {
			problems = append(problems, tablename.Wrap(t.Table.Ref, sqldb.Refusef("it is not published, for which the job needs %s and a role that owns it and the publication; "+
				"have an administrator run: %s", advice.Flags("--create-slot"), strings.Join(append(t.identityStatements(), required...), " "))))
		}
	}
	return errors.Join(problems...)
}

// checkServer returns what keeps the server or the role from change capture.
func (l *changeLog) checkServer(ctx context.Context) error {
	if l.version < 140000 {
		return sqldb.Refusef("change capture needs PostgreSQL 14 or later; use %s", advice.Value("incremental", "cursor"))
	}
	rows, err := l.control.Query(ctx, `SELECT pg_is_in_recovery(), current_setting('wal_level'), quote_ident(current_user),
		rolsuper OR rolreplication OR EXISTS (SELECT FROM pg_catalog.pg_roles r WHERE r.rolname = 'rds_replication' AND pg_has_role(r.oid, 'MEMBER')),
		(SELECT string_agg(name, ', ') FROM regexp_split_to_table(lower(current_setting('synchronized_standby_slots', true)), '[^a-z0-9_]+') name
			WHERE name <> '' AND NOT EXISTS (SELECT FROM pg_catalog.pg_replication_slots WHERE slot_name = name AND active)),
		strpos(current_setting('synchronous_standby_names'), '*') > 0
		FROM pg_catalog.pg_roles WHERE rolname = current_user`)
	if err != nil {
		return err
	}
	l.absentStandbys, l.anyStandby = rows[0][4], rows[0][5] == "t"
	var problems []error
	if rows[0][0] == "t" {
		problems = append(problems, sqldb.Refusef("change capture cannot read from a standby; connect to the primary"))
	}
	if rows[0][1] != "logical" {
		problems = append(problems, sqldb.Refusef("wal_level is %s; have an administrator run this, and restart the server: ALTER SYSTEM SET wal_level = logical;", rows[0][1]))
	}
	if rows[0][3] != "t" {
		problems = append(problems, sqldb.Refusef("the role may not read the log; have an administrator run: ALTER ROLE %s REPLICATION;", rows[0][2]))
	}
	return errors.Join(problems...)
}
