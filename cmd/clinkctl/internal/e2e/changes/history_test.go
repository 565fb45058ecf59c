//go:build integration && long && unix

package changes_test

import (
	"bufio"
	"cmp"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
)

var nights = flag.Int("nights", 1000, "most migrations that TestApplicationHistory applies")

// traffic defines a procedure that inserts, updates and deletes a few rows of every table, with values that
// use the present types fully. It skips what a constraint refuses. Its rows have ids from 20,000.
const traffic = `CREATE SCHEMA test;
CREATE FUNCTION test.value(a pg_attribute) RETURNS text LANGUAGE plpgsql AS $$
DECLARE n int := 20000 + random() * 9999; parent text;
BEGIN
	IF NOT a.attnotnull AND random() < 0.2 THEN RETURN 'NULL'; END IF;
	SELECT format('(SELECT %I FROM %s ORDER BY random() LIMIT 1)', p.attname, confrelid::regclass) INTO parent FROM pg_constraint
		JOIN pg_attribute p ON p.attrelid = confrelid AND p.attnum = confkey[1] WHERE conrelid = a.attrelid AND conkey = ARRAY[a.attnum];
	RETURN coalesce(parent, quote_nullable(CASE a.atttypid::regtype::text
		WHEN 'smallint' THEN n::text WHEN 'integer' THEN n::text WHEN 'bigint' THEN (n * 1000000::int8)::text
		WHEN 'character varying' THEN rpad('0' || n, greatest(a.atttypmod - 4, 1), 'é')
		WHEN 'text' THEN '0' || n || (SELECT string_agg(md5(n || '.' || i), '') FROM generate_series(0, n % 2 * 200) i)
		WHEN 'boolean' THEN (n % 2)::text WHEN 'double precision' THEN (n / 7.0)::text WHEN 'uuid' THEN md5(n::text)
		WHEN 'jsonb' THEN format('{"n": [%s, null]}', n) WHEN 'tsvector' THEN 'a:1'
		WHEN 'timestamp with time zone' THEN (now() - n * interval '1.000001 s')::text END));
END $$;
CREATE PROCEDURE test.traffic() LANGUAGE plpgsql AS $$
DECLARE t regclass; statement text;
BEGIN
	FOR t IN SELECT oid FROM pg_class WHERE relkind = 'r' AND relnamespace = 'public'::regnamespace AND relname <> 'django_migrations' ORDER BY oid LOOP
		FOREACH statement IN ARRAY (SELECT ARRAY[format('INSERT INTO %s VALUES (%s)', t, string_agg(test.value(a), ', ' ORDER BY attnum)),
				format('UPDATE %s SET %s WHERE id >= 20000 AND random() < 0.2', t, (array_agg(format('%I = %s', attname, test.value(a)) ORDER BY random()))[1]),
				format('DELETE FROM %s WHERE id >= 20000 AND random() < 0.2', t)]
			FROM pg_attribute a WHERE attrelid = t AND attnum > 0 AND NOT attisdropped) LOOP
			BEGIN
				SET CONSTRAINTS ALL IMMEDIATE;
				EXECUTE statement;
			EXCEPTION WHEN OTHERS THEN NULL;
			END;
		END LOOP;
	END LOOP;
END $$;
CREATE PROCEDURE test.clean() LANGUAGE plpgsql AS $$
DECLARE t regclass;
BEGIN
	SET LOCAL session_replication_role = replica;
	FOR t IN SELECT oid FROM pg_class WHERE relkind = 'r' AND relnamespace = 'public'::regnamespace LOOP
		BEGIN
			EXECUTE format('DELETE FROM %s WHERE id >= 20000', t);
		EXCEPTION WHEN undefined_column OR undefined_function THEN EXECUTE format('DELETE FROM %s', t);
		END;
	END LOOP;
END $$`

// application applies a real application's migrations one at a time.
type application struct {
	source  database
	next    io.Writer
	answers *bufio.Scanner
}

func startApplication(t *testing.T, source database) application {
	python := os.Getenv("CLINKCTL_TEST_PYTHON")
	if python == "" {
		t.Skip("needs the packages of testdata/requirements.txt; run scripts/test --long migrations")
	}
	host, port, err := net.SplitHostPort(source.host)
	must(t, err)
	cmd := exec.CommandContext(t.Context(), python, "testdata/migrate.py")
	cmd.Env = append(os.Environ(), "PGHOST="+host, "PGPORT="+port, "PGUSER=clink", "PGPASSWORD=test-secret", "PGDATABASE="+source.name)
	cmd.Stderr = os.Stderr
	next, err := cmd.StdinPipe()
	must(t, err)
	answers, err := cmd.StdoutPipe()
	must(t, err)
	must(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() })
	return application{source, next, bufio.NewScanner(answers)}
}

// migrate returns the name of the migration that it has applied, or "" after the last.
func (a application) migrate() string {
	for range 2 {
		_, _ = io.WriteString(a.next, "\n")
		if !a.answers.Scan() || !strings.HasPrefix(a.answers.Text(), "failed") {
			return a.answers.Text()
		}
		a.source.exec("CALL test.clean()") // the migration has met rows that the application could not have written
	}
	a.source.t.Fatal(a.answers.Text())
	return ""
}

var copyReason = regexp.MustCompile(`(copying|reading) [^\n]*again, because .*`)

// TestApplicationHistory replays Wagtail's migrations, one per night, to a replaced database, a mirror and
// change files. Half of the runs are killed. No job may stop, and each copy must be right every night.
func TestApplicationHistory(t *testing.T) {
	host := os.Getenv("CLINKCTL_TEST_POSTGRES")
	j := &job{Workspace: harness.NewWorkspace(t), source: newDatabase(t, host)}
	replaced, mirror := newDatabase(t, host), newDatabase(t, host)
	j.Env["SOURCE"] = j.source.url("clink")
	j.Env["REPLACED"] = replaced.url("clink")
	j.Env["MIRROR"] = mirror.url("clink")
	j.source.exec(traffic)
	const following = " --from-tables public.* --on-schema-change follow"
	jobs := []string{
		"--name replaced --to env:REPLACED --table {table} --create-table --mode replace --key NIGHT" + following,
		"--name mirror --to env:MIRROR --mirror",
		"--name files --to " + j.Path("lake/{table}/") + " --format ndjson --set set_replica_identity=true --incremental changes --create-slot" + following,
	}
	app, random := startApplication(t, j.source), rand.New(rand.NewPCG(*seed, 0))
	night := 0
	kills := 0
	nightsWithCopy := 0
	took := time.Second
	for migration := app.migrate(); migration != "" && night < *nights; migration = app.migrate() {
		night++
		j.source.exec("CALL test.traffic()")
		for _, flags := range jobs {
			command := strings.Fields("run --from env:SOURCE --wait 1m " + strings.ReplaceAll(flags, "NIGHT", fmt.Sprint(night)))
			var killedLog string
			if random.IntN(2) == 0 {
				victim := j.Start("clinkctl", command...)
				time.Sleep(time.Duration(random.Int64N(int64(took))))
				if !victim.Exited() && victim.Cmd.Process.Kill() == nil {
					kills++
				}
				killedLog = j.Wait(victim).Err
			}
			began := time.Now()
			r := j.Wait(j.Start("clinkctl", command...))
			if reason := copyReason.FindString(killedLog + r.Err); reason != "" && strings.Contains(flags, "--mirror") {
				nightsWithCopy++
				t.Logf("%s: %s", migration, reason)
			}
			if findings := strings.Split(r.Err, "To accept this, run `")[1:]; len(findings) > 0 && r.Code == 4 {
				for _, finding := range findings { // one for each table that the migration has dropped
					accept, _, _ := strings.Cut(finding, "`")
					j.shell(accept).Exits(0, "")
				}
				r = j.Wait(j.Start("clinkctl", command...))
			}
			if r.Code != 0 {
				t.Fatalf("after %s, %s exits %d: %s", migration, flags, r.Code, r.Err)
			}
			took = time.Since(began)
		}
		j.assertCopies(migration, replaced, mirror)
	}
	if night < min(*nights, 100) {
		t.Errorf("only %d migrations", night)
	}
	t.Logf("%d nights, %d kills, %d nights on which the mirror copied a table again", night, kills, nightsWithCopy)
}

// assertCopies compares the source's columns of every table.
func (j *job) assertCopies(migration string, copies ...database) {
	var queries []string
	keys, columns := map[string][]string{}, map[string][]string{}
	for _, line := range j.source.exec(`SELECT relname, string_agg(quote_ident(attname), ',' ORDER BY attnum), string_agg(attname, ',') FILTER (WHERE attnum = ANY (indkey))
		FROM pg_class c JOIN pg_attribute ON attrelid = c.oid AND attnum > 0 AND NOT attisdropped JOIN pg_index ON indrelid = c.oid AND indisprimary
		WHERE relnamespace = 'public'::regnamespace GROUP BY 1`) {
		words := strings.Fields(line)
		queries = append(queries, fmt.Sprintf("SELECT '%s', md5(to_jsonb(t)::text) FROM (SELECT %s FROM %[1]s) t", words[0], words[1]))
		keys[words[0]], columns[words[0]] = strings.Split(words[2], ","), strings.Split(strings.ReplaceAll(words[1], `"`, ""), ",")
	}
	query := strings.Join(queries, " UNION ALL ") + " ORDER BY 1, 2"
	want := j.source.exec(query)
	for _, d := range copies {
		if got := d.exec(query); !slices.Equal(got, want) {
			j.T.Fatalf("after %s, %s differs: only there %q, only in the source %q", migration, d.name, without(got, want), without(want, got))
		}
	}
	for table, rows := range j.snapshot(j.source.url("clink")) {
		got := currentRows(j.readRows(j.Path("lake/"+table)), keys[table], columns[table])
		slices.Sort(rows)
		if !slices.Equal(got, rows) {
			j.T.Fatalf("after %s, the files of %s differ: only there %.500q, only in the source %.500q", migration, table, without(got, rows), without(rows, got))
		}
	}
}

// currentRows applies changes by a table's present key, which those since its last copy all have.
func currentRows(changes []row, key, columns []string) (current []string) {
	slices.SortFunc(changes, func(a, b row) int {
		return cmp.Or(cmp.Compare(a.number("__commit_position"), b.number("__commit_position")), cmp.Compare(a.number("__sequence"), b.number("__sequence")))
	})
	rows := map[string]row{}
	for _, c := range changes {
		var id string
		for _, name := range key {
			id += string(c[name]) + ","
		}
		switch strings.Trim(string(c["__row_kind"]), `"`) {
		case "truncate":
			clear(rows)
		case "delete", "update_before":
			delete(rows, id)
		default:
			rows[id] = c
		}
	}
	for _, r := range rows {
		maps.DeleteFunc(r, func(name string, _ json.RawMessage) bool { return !slices.Contains(columns, name) })
		current = append(current, r.String())
	}
	slices.Sort(current)
	return current
}
