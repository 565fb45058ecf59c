//go:build integration && unix

package changes_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
)

const (
	keepDefinitions = "keep_definitions: true"
	lossSummary     = "queries may give other answers"
	textExtensions  = "CREATE EXTENSION citext; CREATE EXTENSION hstore; CREATE EXTENSION ltree;"

	tickets = textExtensions + `CREATE TYPE urgency AS ENUM ('low', 'it''s \ "odd"', 'high');
		CREATE COLLATION caseless (provider = icu, locale = 'und-u-ks-level2', deterministic = false);
		CREATE TABLE ticket (id int PRIMARY KEY, urgency urgency, history urgency[], email citext, copies citext[], tags hstore,
			path ltree, owner varchar(9) COLLATE "en-x-icu", team text COLLATE caseless, doc json, docs json[]);
		CREATE UNIQUE INDEX ON ticket (owner); CREATE INDEX ON ticket (urgency, email) INCLUDE (team); CREATE INDEX ON ticket USING gist (path);
		CREATE INDEX ON ticket (lower(owner)); CREATE INDEX ON ticket (team) WHERE id > 1;
		INSERT INTO ticket VALUES (1, 'low', '{high,low}', 'A@x', '{B@x}', 'a=>1', 'a.b', 'adam', 'Ops', '{"b":  1, "a": 2}', ARRAY[json '[1,  2]']),
			(2, 'high', '{{low},{NULL}}', 'a@X', NULL, '', 'c', 'Zed', 'OPS', 'null', NULL);`

	ticketAnswers = `SELECT string_agg(id::text, ',' ORDER BY urgency, id), count(DISTINCT email), count(DISTINCT team), min(owner),
		count(*) FILTER (WHERE tags ? 'a' AND path <@ 'a' AND 'b@X' = ANY (copies)) FROM ticket`
	ticketRows    = "SELECT t::text FROM ticket t ORDER BY id"
	ticketColumns = `SELECT attname, format_type(atttypid, atttypmod), attcollation::regcollation FROM pg_attribute
		WHERE attrelid = 'ticket'::regclass AND attnum > 0 AND NOT attisdropped ORDER BY 1`
)

func (j *job) writeMirror(lines ...string) {
	j.write(`tables: "public.*"`, append(lines, "mirror: true")...)
}

// answersAlike checks that the source and the mirror give the same results.
func (j *job) answersAlike(queries ...string) {
	j.T.Helper()
	for _, query := range queries {
		if got, want := j.mirror.value(query), j.source.value(query); got != want {
			j.T.Fatalf("%s\nthe mirror has:\n%s\nthe source has:\n%s", query, got, want)
		}
	}
}

// runWithout expects the job to succeed without logging any of some texts.
func (j *job) runWithout(texts ...string) harness.Result {
	j.T.Helper()
	r := j.run().Exits(0, "")
	assertSilentOn(j.T, r, texts...)
	return r
}

// hasCopiedIndexes checks the nonunique indexes that the job has created at its destination.
func (j *job) hasCopiedIndexes(want ...string) {
	j.T.Helper()
	var got []string
	if j.mysql == nil {
		got = j.mirror.exec("SELECT split_part(indexdef, 'USING ', 2) FROM pg_indexes WHERE indexdef LIKE 'CREATE INDEX clinkctl_index%'")
	} else {
		got = j.mysqlMirror().query(`SELECT GROUP_CONCAT(column_name, COALESCE(sub_part, '') ORDER BY seq_in_index) FROM information_schema.statistics
			WHERE table_schema = DATABASE() AND index_name LIKE 'clinkctl_index%' AND non_unique GROUP BY index_name`)
	}

	slices.Sort(got)
	if !slices.Equal(got, want) {
		j.T.Fatalf("the indexes are %q, want %q", got, want)
	}
}

func (j *job) mysqlMirror() side { return side{t: j.T, kind: onMariaDB, mysql: j.mysql} }

func TestKeptDefinitionsFollowTheirSource(t *testing.T) {
	j := newJob(t, tickets+`INSERT INTO ticket (id, doc) VALUES (3, '"\u0000"')`, toMirror)
	j.mirror.exec(textExtensions)
	j.writeMirror()
	j.call("plan").Exits(0, "")
	j.runWithout(lossSummary)
	j.answersAlike(ticketColumns, ticketRows, ticketAnswers)
	j.hasCopiedIndexes("btree (owner)", "btree (urgency, email)", "gist (path)")
	if j.mirror.value("SELECT count(*) FROM pg_stats WHERE tablename = 'ticket'") == "0" {
		t.Error("the table was not analyzed")
	}

	// New labels, columns and lengths cost neither a copy nor an index.
	j.source.exec("ALTER TYPE urgency ADD VALUE 'mid' AFTER 'low'; ALTER TYPE urgency ADD VALUE 'fair' AFTER 'mid'; ALTER TYPE urgency ADD VALUE 'top'",
		`INSERT INTO ticket (id, urgency, doc) VALUES (4, 'mid', '{"z":  "\u0000"}'); UPDATE ticket SET urgency = 'top' WHERE id = 1`)
	j.verify().Prints("the next run alters it")
	j.call("plan").Exits(0, "").Prints("ADD VALUE")
	j.source.exec(`CREATE TYPE "Size" AS ENUM ('s', 'l'); ALTER TABLE ticket ADD size "Size", ALTER owner TYPE varchar(20) COLLATE "en-x-icu";
		UPDATE ticket SET size = 'l'`)
	j.runWithout("copying", "indexes", lossSummary)
	j.answersAlike(ticketColumns, ticketRows, ticketAnswers, "SELECT enum_range(NULL::urgency)")

	for _, migration := range []string{
		"ALTER TYPE urgency RENAME VALUE 'mid' TO 'zero'",
		`ALTER TABLE ticket ALTER team TYPE text; UPDATE ticket SET team = 'ops' WHERE id = 3`,
		`DROP INDEX ticket_path_idx; ALTER TABLE ticket ALTER urgency TYPE "Size" USING 's', ALTER history TYPE text[], ALTER path TYPE text,
			ALTER size TYPE int USING 7, ALTER email TYPE varchar(9) COLLATE "C", ALTER owner TYPE citext, ALTER docs TYPE jsonb[]`,
	} {
		j.source.exec(migration)
		j.runWithout(lossSummary)
		j.answersAlike(ticketColumns, ticketRows, "SELECT id FROM ticket ORDER BY urgency, id")
	}
	j.hasCopiedIndexes("btree (owner)", "btree (urgency, email)")
	j.verify().Exits(0, "")
}

func TestKeptDefinitionsOfAnExistingJob(t *testing.T) {
	j := newJob(t, tickets+"CREATE TABLE note (id int PRIMARY KEY); CREATE TABLE memo (PRIMARY KEY (id)) INHERITS (note)", toMirror)
	j.mirror.exec(textExtensions)
	j.writeMirror("keep_definitions: false")
	j.run().Exits(0, "").Says(lossSummary, "enum order: public.ticket.history, public.ticket.urgency", "type citext",
		"collation: public.ticket.owner", "inheriting tables: public.note;", "keep_definitions")
	j.source.exec("DROP INDEX ticket_path_idx; UPDATE ticket SET tags = 'a=>2'")
	j.runWithout(lossSummary)
	j.hasCopiedIndexes()

	j.writeMirror()
	j.source.exec("UPDATE ticket SET tags = 'a=>3'")
	j.runWithout("copying").Says("--resync converts")
	j.hasCopiedIndexes("btree (owner)", "btree (urgency, email)")
	j.run("--resync", "ticket").Exits(0, "")
	j.answersAlike(ticketAnswers)

	// The types that the table has go on following their source.
	j.writeMirror("keep_definitions: false")
	j.source.exec("ALTER TYPE urgency ADD VALUE 'none' BEFORE 'low'", "INSERT INTO ticket (id, urgency) VALUES (3, 'none')")
	j.runWithout("copying", lossSummary)
	j.answersAlike(ticketAnswers)
	j.verify().Exits(0, "")
}

func TestKeptDefinitionsThatTheDestinationRefuses(t *testing.T) {
	j := newJob(t, tickets, toMirror)
	role := j.mirror.name
	j.mirror.exec("CREATE ROLE "+role+" LOGIN PASSWORD 'test-secret'; GRANT CREATE ON SCHEMA public TO "+role, "CREATE TYPE urgency AS ENUM ('other')")
	j.Env["MIRROR"] = j.mirror.url(role)
	j.writeMirror()
	j.run().Exits(0, "").Says("has another type public.urgency", "type citext (its extension is not installed", "indexes of public.ticket", "gist")
	j.hasCopiedIndexes("btree (owner)", "btree (urgency, email)")

	j.mirror.exec("REVOKE CREATE ON SCHEMA public FROM " + role)
	j.source.exec("DROP INDEX ticket_path_idx; CREATE TYPE size AS ENUM ('s'); ALTER TABLE ticket ADD size size; UPDATE ticket SET size = 's'")
	j.runWithout("citext").Says("the role cannot create types in schema public")
	j.answersAlike(ticketRows)

	j.mirror.exec("ALTER TABLE ticket OWNER TO clink; GRANT ALL ON ticket TO " + role)
	j.source.exec("CREATE INDEX ON ticket (size); DROP INDEX ticket_owner_idx")
	_, statements, _ := strings.Cut(j.run().Exits(0, "").Err, "have its owner run: ")
	statements = strings.ReplaceAll(statements, `\"`, `"`) // the log quotes its messages
	j.mirror.exec(statements[:strings.LastIndex(statements, ";")])
	j.runWithout("indexes")
	j.hasCopiedIndexes("btree (size)", "btree (urgency, email)")
}

func TestKeptEnumsOfSeveralSchemas(t *testing.T) {
	j := newJob(t, `CREATE TYPE size AS ENUM ('s', 'l'); CREATE DOMAIN fit AS size; CREATE SCHEMA "A"; CREATE TYPE "A".size AS ENUM ('l', 's');
		CREATE TABLE t (id int PRIMARY KEY, v size); CREATE TABLE "A".t (id int PRIMARY KEY, v size, w "A".size, x fit);
		INSERT INTO t VALUES (1, 's'), (2, 'l'); INSERT INTO "A".t VALUES (1, 's', 's', 's'), (2, 'l', 'l', 'l')`, `{to: "env:MIRROR"}`)
	j.write(`tables: "*.*"`, "mirror: true")
	j.runWithout(lossSummary)
	j.answersAlike(`SELECT min(v), min(w), min(x::size) FROM t JOIN "A".t a USING (v)`)

	// No statement can change the order of labels, so the column becomes text until the old type is gone.
	j.source.exec(`ALTER TYPE "A".size RENAME TO old; CREATE TYPE "A".size AS ENUM ('s', 'l'); ALTER TABLE "A".t ALTER w TYPE "A".size USING w::text::"A".size`)
	j.run().Exits(0, "").Says("A.size has another order")
	j.mirror.exec(`DROP TYPE "A".size`)
	j.run("--resync", "*.*").Exits(0, "")
	j.answersAlike(`SELECT min(w) FROM "A".t`)
}

func TestKeptKeysAndIndexesInSteps(t *testing.T) {
	j := newJob(t, textExtensions+`CREATE TYPE size AS ENUM ('s', 'm', 'l');
		CREATE TABLE big (size size, name citext, path ltree, n int, PRIMARY KEY (size, name, path)); CREATE INDEX ON big (n);
		INSERT INTO big SELECT (enum_range(NULL::size))[i % 3 + 1], 'Name' || i, 'a.b', i FROM generate_series(1, 1500) i`, toMirror)
	j.mirror.exec(textExtensions + `CREATE TYPE size AS ENUM ('s', 'm', 'l');
		CREATE TABLE big (size size, name citext, path ltree, n int CONSTRAINT pause CHECK (n <> 1400), PRIMARY KEY (size, name, path))`)
	j.writeMirror("step_bytes: 64KiB")
	j.run().Exits(4, "").Says("copy is paused")
	j.hasCopiedIndexes()

	j.mirror.exec("ALTER TABLE big DROP CONSTRAINT pause")
	j.source.exec("UPDATE big SET name = upper(name) WHERE n % 100 = 0")
	j.finishCopy()
	j.hasCopiedIndexes("btree (n)")

	j.source.exec("DELETE FROM big WHERE n % 7 = 0; UPDATE big SET name = lower(name) WHERE n % 9 = 0")
	if r := j.sync("--resync", "big"); stepsOf(r) < 2 || strings.Contains(r.Err, "in one step") {
		t.Errorf("the table was not swept: %s", r.Err)
	}
	j.source.exec("ALTER TYPE size RENAME VALUE 'm' TO 'medium'")
	j.sync()
}

func TestKeptIndexesSurviveAKill(t *testing.T) {
	const replace = "on_schema_change: follow\nsinks: [{to: \"env:MIRROR\", mode: replace, create_table: true, table: "
	for name, c := range map[string]struct {
		file  string
		flags []string
	}{
		"log":            {file: "mirror: true\nsource: {path: \"env:SOURCE\"}\nsinks: [{to: \"env:MIRROR\"}]"},
		"log of a table": {file: "mirror: true\nsource: {path: \"env:SOURCE\", table: t}\nsinks: [{to: \"env:MIRROR\", table: t}]"},
		"key":            {replace + "\"{table}\"}]\nsource: {path: \"env:SOURCE\", tables: \"*\"}", []string{"--key", "k"}},
		"one table":      {file: replace + "t}]\nsource: {path: \"env:SOURCE\", table: t}"},
	} {
		t.Run(name, func(t *testing.T) {
			j := newJob(t, "CREATE TABLE t (id int PRIMARY KEY, n int UNIQUE); INSERT INTO t VALUES (1, 1)", toMirror)
			j.WriteFile("shop.yaml", c.file+"\n"+keepDefinitions)
			j.mirror.exec(`CREATE FUNCTION hold() RETURNS event_trigger LANGUAGE plpgsql AS
					$$ BEGIN PERFORM pg_advisory_xact_lock(1) WHERE current_query() LIKE '%clinkctl_index%'; END $$;
				CREATE EVENT TRIGGER hold ON ddl_command_end EXECUTE FUNCTION hold()`)
			holder := j.mirror.connect()
			must(t, holder.Exec(t.Context(), "SELECT pg_advisory_lock(1)").Close())

			p := j.Start("clinkctl", append([]string{"run", j.file}, c.flags...)...)
			harness.Eventually(t, func() (bool, string) {
				const building = "SELECT 1 FROM pg_stat_activity WHERE datname = current_database() AND wait_event = 'advisory' AND query LIKE 'CREATE INDEX%'"
				return j.mirror.value(building) != "", "no index is being built"
			})
			j.source.exec("BEGIN; LOCK TABLE t NOWAIT; COMMIT")
			if strings.HasPrefix(name, "log") {
				j.call("run", "--state", j.Path("other-host")).Exits(5, "")
			}
			must(t, p.Cmd.Process.Kill())
			j.Wait(p)
			must(t, holder.Close(t.Context()))
			j.hasCopiedIndexes()

			j.LoseState()
			j.call("run", c.flags...).Exits(0, "")
			j.hasCopiedIndexes("btree (n)")
		})
	}
}

func TestKeptIndexesAtMySQL(t *testing.T) {
	j := newJob(t, tickets+"ALTER TABLE ticket DROP history; CREATE INDEX ON ticket (id, copies); CREATE INDEX ON ticket (email, id, team, owner)", toMySQL)
	j.writeMirror()
	j.runWithout("tries again").Says(lossSummary, "enum order", "collation")
	j.hasCopiedIndexes("email192,id,team192,owner192", "owner255", "urgency255,email255")

	j.source.exec("DROP INDEX ticket_owner_idx; ALTER TABLE ticket ALTER urgency TYPE int USING id")
	j.runWithout("tries again", lossSummary)
	j.hasCopiedIndexes("email192,id,team192,owner192", "urgency,email255")
}

func TestKeptDefinitionsAreRefusedWhereTheyCannotApply(t *testing.T) {
	j := newJob(t, "CREATE TABLE t (id int PRIMARY KEY)", toMirror)
	for reason, sink := range map[string]string{
		"needs exactly one":           toFiles,
		"tables that the job creates": `{to: "env:MIRROR", table: "{table}", mode: upsert, create_table: false}`,
		"the types can follow":        toMirror,
	} {
		j.sinks = []string{sink}
		j.write(`tables: "*"`, keepDefinitions)
		j.run().Exits(64, "").Says(reason)
	}
}

const mysqlTickets = `CREATE TABLE ticket (id int PRIMARY KEY, urgency enum('low', 'high'), email varchar(40) COLLATE utf8mb4_general_ci, body text,
		UNIQUE (email), KEY (urgency, body(9)), KEY (body(20)), FULLTEXT (body));
	INSERT INTO ticket VALUES (1, 'low', 'A@x', 'printer jam'), (2, 'high', 'b@x', REPEAT('x', 9000))`

func TestBinlogKeptDefinitions(t *testing.T) {
	j := newBinlogJob(t, mysqlTickets, toMySQL)
	j.writeAll("mirror: true")
	j.runWithout(lossSummary, "tries again")
	j.hasCopiedIndexes("body", "body20", "email", "urgency,body9")
	mirror := j.mysqlMirror()
	mirror.expect("SELECT id FROM ticket WHERE MATCH (body) AGAINST ('printer') AND email = 'a@X'", "1")

	j.change("ALTER TABLE ticket MODIFY urgency enum('low', 'mid', 'high'); INSERT INTO ticket (id, urgency) VALUES (3, 'mid')")
	j.runWithout("indexes")
	mirror.expect("SELECT id FROM ticket ORDER BY urgency", "1", "3", "2")

	j.change("ALTER TABLE ticket DROP KEY email, MODIFY email text COLLATE utf8mb4_general_ci, ADD KEY (email(5)); UPDATE ticket SET body = 'Jam' WHERE id = 3")
	j.runWithout("tries again")
	j.hasCopiedIndexes("body", "body20", "email5", "urgency,body9")

	j.change("ALTER TABLE ticket MODIFY email text COLLATE utf8mb4_bin")
	j.sync("--resync", "ticket")
	mirror.expect("SELECT count(*) FROM ticket WHERE email = 'a@X'", "0")
}

func TestBinlogKeptIndexesAtPostgres(t *testing.T) {
	j := newBinlogJob(t, mysqlTickets, toMirror)
	j.writeAll("mirror: true", `select: "id, urgency AS level, email, body"`)
	j.runWithout("tries again").Says("collation: ticket.body, ticket.email; enum order: ticket.level")
	j.hasCopiedIndexes("btree (email)", "btree (level)", "hash (body)")
}
