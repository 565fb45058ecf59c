//go:build integration

package pgsink

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/testenv/tcpproxy"
	"github.com/clinkctl/clinkctl/stage"
)

const family = `CREATE TABLE parent (id int PRIMARY KEY, ref int); CREATE TABLE child (id int PRIMARY KEY, ref int REFERENCES parent);`

func TestSetReplacesRelatedTables(t *testing.T) {
	t.Parallel()
	d := newSetDatabase(t, `CREATE TABLE store (id int PRIMARY KEY, ref int NOT NULL);
		CREATE TABLE staff (id int PRIMARY KEY, ref int NOT NULL REFERENCES store ON DELETE RESTRICT, boss int REFERENCES staff);
		ALTER TABLE store ADD FOREIGN KEY (ref) REFERENCES staff DEFERRABLE;
		CREATE TABLE category (id int PRIMARY KEY, ref int REFERENCES category ON DELETE RESTRICT);
		CREATE TABLE sale (id int PRIMARY KEY, ref int REFERENCES staff ON DELETE CASCADE) PARTITION BY HASH (id);
		CREATE TABLE sale0 PARTITION OF sale FOR VALUES WITH (MODULUS 1, REMAINDER 0);
		CREATE TABLE item (id int PRIMARY KEY, ref int REFERENCES sale); CREATE INDEX ON item (ref);
		CREATE TABLE log (id int, ref int); ALTER TABLE log ENABLE ROW LEVEL SECURITY; CREATE POLICY p ON log USING (true);
		CREATE TABLE review (id int, ref int REFERENCES store DEFERRABLE)`)
	tables := []string{"item", "sale", "staff", "store", "category", "log"}
	s := d.openSet("item replace", "sale replace", "staff replace", "store replace", "category replace", "log append")
	s.export(rows{1: 2}, rows{2: 3}, rows{3: 4}, rows{4: 3}, rows{5: 6, 6: 0}, rows{1: 0})
	const old = "1|2|3|4|5,6|1"
	d.sql("INSERT INTO review VALUES (1, 4)")

	_, advice, _ := strings.Cut(s.root.Warner.Warnings()[0].String(), "run: ")
	unindexed := len(s.root.Warner.Warnings())
	d.sql(advice)
	if _, err := s.order(); err != nil || len(s.root.Warner.Warnings()) != unindexed-1 {
		t.Errorf("after %s: %v, %q", advice, err, s.root.Warner.Warnings())
	}

	for table, run := range map[string]setRun{
		"item":   s.stage(rows{1: 99}, rows{}, rows{3: 4}, rows{4: 3}),
		"store":  s.stage(rows{}, rows{}, rows{3: 4}, rows{4: 99}), // deferred
		"review": s.stage(rows{}, rows{}, rows{}, rows{}),          // outside the export
	} {
		if bad, ok := errors.AsType[*format.DataError](s.load(run)); !ok || bad.File != d.schema+"."+table {
			t.Errorf("a bad row of %s gave %v", table, bad)
		}
	}
	// sale has no artifact, so the deletion must not cascade into it.
	d.fails(s.load(s.stage(nil, nil, rows{3: 4}, rows{4: 3})), stage.ErrRefused, "sale_ref_fkey")

	run := s.stage(rows{}, rows{12: 13}, rows{13: 4}, rows{4: 13}, rows{15: 16, 16: 15}, rows{2: 0})
	d.check(s.load(run))
	d.assertTables(old, tables...)
	if err := s.members[0].Publish(t.Context(), run[0][0]); err == nil {
		t.Error("a member was published alone")
	}
	d.check(s.commit(run))
	d.check(s.commit(run))
	d.assertTables("|12|13|4|15,16|1,2", tables...)
	d.assertNothingOpen()
}

func TestSetRefusesImpossibleLoads(t *testing.T) {
	t.Parallel()
	const cycle = "ALTER TABLE parent ADD CONSTRAINT back FOREIGN KEY (ref) REFERENCES child "
	const recreate = "ALTER TABLE child DROP CONSTRAINT child_ref_fkey, ADD FOREIGN KEY (ref) REFERENCES parent "
	d := newSetDatabase(t, family)
	for _, c := range []struct{ setup, tables, want string }{
		{"", "child upsert,parent upsert", ""},
		{"", "child replace,parent append", ""},
		{"", "parent replace", ""},
		{"INSERT INTO parent VALUES (1); INSERT INTO child VALUES (1, 1)", "parent replace", "child_ref_fkey of S.child refers to them"},
		{"", "child append,parent replace", "replace that table too"},
		{"", "child append,parent upsert", "upsert both tables or neither"},
		{"", "child upsert,parent append", "upsert both tables or neither"},
		{recreate + "ON DELETE CASCADE", "child replace replace_where=id=2,parent replace", "would also delete or change rows of S.child"},
		{recreate + "ON DELETE SET NULL", "parent replace", "would also delete or change rows of S.child"},
		{recreate + "ON DELETE NO ACTION DEFERRABLE", "child append,parent replace", ""},
		{recreate + ";" + cycle, "child append,parent append", "back of S.parent, child_ref_fkey of S.child form a cycle"},
		{"ALTER TABLE parent DROP CONSTRAINT back;" + cycle + "ON DELETE RESTRICT DEFERRABLE", "child append,parent append", ""},
		{"", "child replace,parent replace", "form a cycle; choose one and recreate it"},
		{"", "child upsert,parent upsert", "form a cycle; upserts"},
		{"REVOKE INSERT, DELETE ON child FROM " + d.user, "child replace", "GRANT INSERT, DELETE ON S.child TO S"},
	} {
		if c.setup != "" {
			d.sql(c.setup)
		}
		s := d.openSet(strings.Split(c.tables, ",")...)
		order, err := s.order()
		if c.want != "" {
			d.fails(err, stage.ErrRefused, strings.NewReplacer("S.", d.schema+".", "TO S", "TO "+d.user).Replace(c.want))
		} else if err != nil || len(order) == 2 && order[0] != 1 {
			t.Errorf("%+v: order %v, error %v", c, order, err)
		}
		s.close()
	}
}

func TestSetCreatesTablesAndSchemas(t *testing.T) {
	t.Parallel()
	d := newSetDatabase(t, "")
	tables := []string{"Replaced replace", "select upsert", "a.b append"}
	_, err := d.tryOpenSet(d.schema+"_new.{table}", tables...)
	d.fails(err, stage.ErrRefused, "CREATE SCHEMA")
	_, advice, _ := strings.Cut(err.Error(), "administrator run: ")
	d.sql(advice + "; GRANT CREATE ON DATABASE postgres TO " + d.user)
	var identities []string
	for template, schema := range map[string]string{d.schema + "_new.{table}": "_new", "{schema}.{table}": "_Src", "{table}": ""} {
		s, err := d.tryOpenSet(template, tables...)
		d.check(err)
		s.export(rows{1: 1}, rows{2: 2}, rows{3: 3})
		d.assert(`SELECT relname, (SELECT count(*) FROM pg_index WHERE indrelid = c.oid AND indisprimary), attnotnull
			FROM pg_class c JOIN pg_attribute ON attrelid = c.oid AND attname = 'ref'
			WHERE relnamespace = '"`+d.schema+schema+`"'::regnamespace ORDER BY 1`, "Replaced|1|t\na.b|0|f\nselect|1|t")
		if identities = append(identities, s.root.Identity()); slices.Index(identities, s.root.Identity()) != len(identities)-1 {
			t.Errorf("%s shares its identity", template)
		}
	}
	d.sql("ALTER ROLE " + d.user + " SET search_path = " + d.schema + "_new, " + d.schema)
	if s, err := d.tryOpenSet("{schema}.{table}", tables...); err != nil || !slices.Contains(identities, s.root.Identity()) {
		t.Errorf("the root has moved with search_path: %v", err)
	}
}

func TestSetAdvancesSequences(t *testing.T) {
	t.Parallel()
	d := newSetDatabase(t, `CREATE TABLE near (id serial, ref int); CREATE TABLE far (id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY, ref int);
		CREATE TABLE ahead (id serial, ref int); ALTER SEQUENCE ahead_id_seq RESTART 5000000;
		CREATE TABLE down (id int GENERATED BY DEFAULT AS IDENTITY (INCREMENT -10), ref serial);
		CREATE TABLE denied (id serial, ref int)`)
	d.sql("GRANT USAGE ON near_id_seq, down_ref_seq TO " + d.user + "; GRANT USAGE, UPDATE ON far_id_seq, ahead_id_seq, down_id_seq TO " + d.user)
	s := d.openSet("near replace", "far upsert", "ahead append", "down append", "denied append")
	warnings := s.export(rows{1: 0, 700: 0}, rows{1 << 30: 0}, rows{900_000: 0}, rows{-5_000_005: 1}, rows{9: 0})
	if len(warnings) != 1 || !strings.Contains(warnings[0], "denied_id_seq") {
		t.Errorf("warnings: %q", warnings)
	}
	d.assert("SELECT nextval('near_id_seq'), nextval('far_id_seq'), nextval('ahead_id_seq') >= 5000000, nextval('down_id_seq'), nextval('down_ref_seq'), nextval('denied_id_seq')",
		"701|1073741825|t|-5000011|2|1")
	d.openSet("near replace").export(rows{2: 0})
	d.assert("SELECT nextval('near_id_seq')", "702")
}

func TestSequencesBehindDomainsAndCasts(t *testing.T) {
	t.Parallel()
	d := newSetDatabase(t, `CREATE DOMAIN serial_number AS int; CREATE SEQUENCE a; CREATE SEQUENCE b; CREATE SEQUENCE c;
		CREATE TABLE of_domain (id serial_number DEFAULT nextval('a'), ref int);
		CREATE TABLE of_cast (id int DEFAULT nextval('b')::int, ref int);
		CREATE TABLE of_text (id int DEFAULT nextval('c'::text), ref int)`)
	d.sql("GRANT USAGE, UPDATE ON a, b, c TO " + d.user)
	d.openSet("of_domain append", "of_cast append", "of_text append").export(rows{500: 0}, rows{600: 0}, rows{700: 0})
	d.assert("SELECT nextval('a'), nextval('b'), nextval('c')", "501|601|701")
}

func TestSetSharesConnections(t *testing.T) {
	t.Parallel()
	d := newSetDatabase(t, "")
	d.sql("ALTER ROLE " + d.user + " CONNECTION LIMIT 8")
	var connections atomic.Int32
	d.proxy.Intercept(func(request []byte) tcpproxy.Action {
		if bytes.Contains(request, []byte("application_name\x00")) {
			connections.Add(1)
		}
		return tcpproxy.Forward
	})
	var tables []string
	for i := range 60 {
		tables = append(tables, fmt.Sprint("t", i, " ", []string{"append", "replace", "upsert"}[i%3]))
	}
	d.openSet(tables...).export(slices.Repeat([]rows{{1: 1}}, len(tables))...)
	d.assert("SELECT count(*) FROM clinkctl_commits WHERE row_count = 1", "60")
	if n := connections.Load(); n == 0 || n > 8 {
		t.Errorf("%d connections were opened", n)
	}
}
