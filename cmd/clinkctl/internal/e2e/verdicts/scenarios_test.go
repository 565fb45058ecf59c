//go:build integration

package verdicts_test

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
	"github.com/clinkctl/clinkctl/internal/health"
	"github.com/clinkctl/clinkctl/internal/testenv/sftptest"
)

// scenario brings about one kind of finding in a healthy job.
type scenario struct {
	kind           health.Kind
	meaning        string // for the manual, as are the texts of the ways out
	subject        string // that every channel must name
	setUp, cause   func(*job)
	repair, accept wayOut
	isFoundAgain   bool // by a run without the state
	onlyVerify     bool // runs cannot find it
}

type wayOut struct {
	text string
	take func(*job)
}

const (
	twoTables = `CREATE TABLE a (id int PRIMARY KEY, at timestamptz); CREATE TABLE b (LIKE a INCLUDING ALL);
		INSERT INTO a VALUES (1, '2020-01-01'), (77777, '2020-01-03'); INSERT INTO b TABLE a`
	upserted = `{to: env:TARGET, table: "{table}", mode: upsert}`
)

func cursorJob(cursor string, sinks ...string) func(*job) {
	return func(j *job) {
		j.exec("SOURCE", twoTables)
		j.settings = "source: {path: env:SOURCE, tables: ['*']}\ncursor: " + cursor + "\nlag: 0s\non_schema_change: follow\non_table_error: postpone\nsinks: [" + strings.Join(sinks, ", ") + "]"
	}
}

func keyedJob(sink string) func(*job) {
	return func(j *job) {
		j.keyed, j.settings = true, "source: {path: 'DIR/{key}.csv'}\nsinks: ["+sink+"]"
	}
}

func inSource(statements string) func(*job) { return func(j *job) { j.exec("SOURCE", statements) } }

func inTarget(statements string) func(*job) { return func(j *job) { j.exec("TARGET", statements) } }

func pasting(index int) func(*job) { return func(j *job) { j.paste(index, 0) } }

func setting(line string) func(*job) { return func(j *job) { j.settings += "\n" + line } }

func withKey(key string, flags ...string) func(*job) {
	return func(j *job) { j.run(append(flags, "--key", key)...) }
}

var (
	keyedFiles = keyedJob("{to: 'DIR/out/{key}/'}")
	byAbandon  = "`clinkctl abandon ID`"
	byMoving   = wayOut{"`clinkctl position --move-to current`", pasting(1)}
	excluding  = wayOut{"Exclude the table", func(j *job) {
		pattern := regexp.MustCompile(`adding (\S+) to --exclude-tables`).FindStringSubmatch(j.remedy)[1]
		j.settings = strings.Replace(j.settings, "tables: ['*']", "tables: ['*'], exclude_tables: ["+pattern+"]", 1)
	}}
)

func mailboxJob(j *job) {
	server := sftptest.New(j.T, "OPENSSH")
	server.Write("a.csv", "id\n1\n")
	j.settings = fmt.Sprintf("source: {path: '%s/*.csv', download_to: DIR/copies, sftp: {key_file: %q, host_key: %q}}\nsinks: [{to: DIR/out/}]", server.URL, server.KeyFile, server.HostKey)
	j.Env["PART"] = filepath.Join("copies/partial/5-1", strings.SplitN(server.URL, "://", 2)[1], "b.csv")
	j.undo = func() { server.Write("b.csv", "id\n2\n") }
}

func inboxJob(j *job) {
	must(j.T, os.Mkdir(j.Path("in"), 0o755))
	j.WriteFile("in/a.csv", "id\n1\n")
	j.settings = "source: {path: DIR/in/*.csv, archive_to: DIR/done, failed_to: DIR/failed}\nincremental: files\nsinks: [{to: DIR/out/}]"
}

var scenarios = []scenario{
	{
		kind: health.Error, meaning: "The command has failed", subject: "shop",
		setUp: cursorJob("id", upserted), cause: setting("mistyped: 1"),
		repair: wayOut{"Remove the cause, and run again", func(j *job) { j.settings, _, _ = strings.Cut(j.settings, "mistyped") }},
	},
	{
		kind: health.Difference, meaning: "`verify` has found a problem", subject: "public.b", onlyVerify: true,
		setUp: cursorJob("id", upserted), cause: inTarget("DELETE FROM b WHERE id = 1"),
		repair: wayOut{"As `verify` says", func(j *job) {
			_, next, _ := strings.Cut(j.call("verify", j.file, "--source").Err, "next: ")
			j.remedy = "`" + next + "`"
			j.paste(0, 0)
		}},
	},
	{
		kind: health.PostponedTable, meaning: "One of many tables fails, so the job [exports the others without it](../guides/many-tables.md#postponed-tables)", subject: "public.b", isFoundAgain: true,
		setUp: cursorJob("id", upserted),
		cause: func(j *job) {
			j.exec("TARGET", "ALTER TABLE b ADD CONSTRAINT small CHECK (id < 80000)")
			j.exec("SOURCE", "INSERT INTO b VALUES (88888)")
		},
		repair: wayOut{"Remove the cause", inTarget("ALTER TABLE b DROP CONSTRAINT small")}, accept: excluding,
	},
	{
		kind: health.MissedRows, meaning: "An incremental job [knows that it has missed rows](../guides/incremental.md#known-losses), or the source's change log [was lost](../guides/mirror.md#gaps-in-the-log) during a run", subject: "public.a", isFoundAgain: true,
		setUp: cursorJob("id", upserted), cause: inSource("INSERT INTO a VALUES (2)"),
		repair: wayOut{"Move the position back", pasting(0)}, accept: byMoving,
	},
	{
		kind: health.LostExport, meaning: "A destination [has lost](recovery.md#lost-exports) a committed export, as when its table was dropped", subject: "k1",
		setUp: keyedJob("{to: env:TARGET, table: t}"),
		cause: func(j *job) {
			j.exec("TARGET", "DROP TABLE t")
			j.LoseState()
		},
		repair: wayOut{"Run the key with `--overwrite`", pasting(0)}, accept: wayOut{byAbandon, pasting(1)},
	},
	{
		kind: health.MissingFile, meaning: "An incremental job [skips a source file](../guides/incremental.md#skipped-files), such as one that stays empty. Or a download from an [SFTP mailbox](../connectors/sftp.md) broke off", subject: "b.csv", isFoundAgain: true,
		setUp: mailboxJob,
		cause: func(j *job) {
			must(j.T, os.MkdirAll(filepath.Dir(j.Path(j.Env["PART"])), 0o755))
			j.WriteFile(j.Env["PART"], "id\n")
		},
		repair: wayOut{"Have the file sent again, and delete any partial download", func(j *job) {
			j.undo()
			must(j.T, os.Remove(j.Path(j.Env["PART"])))
		}},
		accept: wayOut{"Delete the file or the partial download", func(j *job) { must(j.T, os.Remove(j.remedy[strings.LastIndexByte(j.remedy, ' ')+1:])) }},
	},
	{
		kind: health.FailedFile, meaning: "A bad file was [set aside](../guides/inbox.md#bad-files), and is still in `failed_to`", subject: "b.csv", isFoundAgain: true,
		setUp: inboxJob, cause: func(j *job) { j.WriteFile("in/b.csv", "<html>502</html>") },
		repair: wayOut{"Deliver a corrected file, and delete the bad one", func(j *job) {
			j.WriteFile("in/b.csv", "id\n2\n")
			must(j.T, os.Remove(j.Path("failed/b.csv")))
		}},
		accept: wayOut{"Delete the file", func(j *job) { must(j.T, os.Remove(j.Path("failed/b.csv"))) }},
	},
	{
		kind: health.MissingTable, meaning: "A table has [left the source](../guides/many-tables.md#renamed-and-dropped-tables), or the role cannot see it. Or it has returned, and the keys of that time lack it", subject: "public.b", isFoundAgain: true,
		setUp: func(j *job) {
			j.exec("SOURCE", twoTables)
			j.keyed, j.settings = true, "source: {path: env:SOURCE, tables: ['*']}\nsinks: [{to: 'DIR/out/{table}/'}]"
		},
		cause: inSource("CREATE SCHEMA old; ALTER TABLE b SET SCHEMA old"),
		repair: wayOut{"Restore the table, or the role's grant, and run those keys with `--overwrite`", func(j *job) {
			j.exec("SOURCE", "ALTER TABLE old.b SET SCHEMA public")
			j.remedy = verdictIn(j.T, j.night("--json").Out).Findings[0].Remedy
			j.paste(0, 0)
		}},
		accept: wayOut{byAbandon + ", or exclude the table", pasting(0)},
	},
	{
		kind: health.MissingKey, meaning: "A key has failed, was [skipped](../nightly.md#relative-ranges) or was [never reached](../nightly.md#ranges-of-keys), and later keys do not make up for it", subject: "k0",
		setUp: keyedFiles, cause: withKey("k0"),
		repair: wayOut{"Export the key", func(j *job) {
			j.deliver(0, 1)
			withKey("k0")(j)
		}},
		accept: wayOut{byAbandon, pasting(0)},
	},
	{
		kind: health.ChangedSource, meaning: "A committed key was repeated, and its source files have changed since the export. Or a file has [changed in the archive](../guides/inbox.md#unfinished-uploads)", subject: "k1",
		setUp: keyedFiles,
		cause: func(j *job) {
			j.deliver(1, 2)
			withKey("k1")(j)
		},
		repair: wayOut{"Run the key with `--overwrite`", pasting(0)},
		accept: wayOut{byAbandon, func(j *job) {
			j.paste(1, 0)
			j.run("--key", "k1").Exits(0, "") // it stays accepted
		}},
	},
	{
		kind: health.KeptRows, meaning: "The source of a replacing export was empty, so the destination has kept its old rows", subject: "old rows were kept", isFoundAgain: true,
		setUp: func(j *job) {
			j.exec("SOURCE", twoTables)
			j.keyed, j.settings = true, "source: {path: env:SOURCE, table: a}\nsinks: [{to: env:TARGET, table: a, mode: replace}]"
		},
		cause:  inSource("DELETE FROM a"),
		repair: wayOut{"Repeat the export with `on_empty: write`", func(j *job) { j.run("--key", fmt.Sprint("k", j.day), "--on-empty", "write").Exits(0, "") }},
		accept: wayOut{"Set `on_empty: skip`", setting("on_empty: skip")},
	},
	{
		kind: health.StaleRows, meaning: "A schema change has altered rows that a cursor job has already exported, and the job [is not allowed to export them again](../guides/schema-changes.md#stale-rows)", subject: "public.a", isFoundAgain: true,
		setUp: cursorJob("id", upserted, "{to: 'DIR/out/{table}/'}"), cause: inSource("ALTER TABLE a ADD n int DEFAULT 1; INSERT INTO a VALUES (88888)"),
		repair: wayOut{"Move the position back", pasting(0)}, accept: byMoving,
	},
	{
		kind: health.LeftoverColumn, meaning: "A destination table has a [column that no longer gets values](../guides/schema-changes.md#leftover-columns), and `on_schema_change: follow` could not drop it", subject: "public.a", isFoundAgain: true,
		setUp: func(j *job) {
			j.exec("SOURCE", twoTables)
			j.settings = "mirror: true\nsource: {path: env:SOURCE}\nsinks: [{to: env:TARGET}]"
			j.T.Cleanup(func() { j.call("position", j.file, "--drop-slot", "--yes") })
		},
		cause: func(j *job) {
			j.exec("TARGET", "CREATE VIEW report AS SELECT at FROM a")
			j.exec("SOURCE", "ALTER TABLE a DROP at")
		},
		repair: wayOut{"Drop the views that use the column, and then the column", inTarget("DROP VIEW report; ALTER TABLE a DROP at")},
		accept: wayOut{byAbandon, pasting(0)},
	},
	{
		kind: health.HeldRows, meaning: "A [long-open transaction](../guides/incremental.md#open-transactions) at the source keeps a cursor job from exporting newer rows", subject: "public.a", isFoundAgain: true,
		setUp: cursorJob("at", upserted),
		cause: func(j *job) {
			j.undo = j.session("SOURCE", "BEGIN; INSERT INTO a VALUES (2, now())")
			j.exec("SOURCE", "INSERT INTO a VALUES (3, now())")
			harness.Eventually(j.T, func() (bool, string) { return j.night().Code != 0, "the transaction is not overdue" })
		},
		repair: wayOut{"End the transaction", func(j *job) { j.undo() }},
		accept: wayOut{"Increase `lag`", func(j *job) { j.settings = strings.Replace(j.settings, "lag: 0s", "lag: 1h", 1) }},
	},
	{
		kind: health.UnmovedFile, meaning: "A file [cannot be moved](../guides/inbox.md#permissions) to `archive_to` or `failed_to`", subject: "b.csv", isFoundAgain: true,
		setUp: inboxJob,
		cause: func(j *job) {
			must(j.T, os.Mkdir(j.Path("done/b.csv"), 0o755))
			j.WriteFile("in/b.csv", "id\n2\n")
		},
		repair: wayOut{"Remove the cause", func(j *job) { must(j.T, os.Remove(j.Path("done/b.csv"))) }},
		accept: wayOut{"Move the file yourself", func(j *job) { must(j.T, os.Remove(j.Path("in/b.csv"))) }},
	},
	{
		kind: health.UnfinishedCopy, meaning: "A table is being [copied in several commits](../guides/mirror.md#large-databases), and the copy is running, interrupted or paused. Only a paused copy fails with `warn`", subject: "public.c", isFoundAgain: true,
		setUp: func(j *job) {
			j.exec("SOURCE", twoTables)
			j.exec("TARGET", "CREATE TABLE c (id int PRIMARY KEY, doc jsonb)") // which cannot hold \u0000
			j.settings = "mirror: true\nstep_bytes: 64KiB\nsource: {path: env:SOURCE}\nsinks: [{to: env:TARGET}]"
			j.T.Cleanup(func() { j.call("position", j.file, "--drop-slot", "--yes") })
		},
		cause:  inSource(`CREATE TABLE c (id int PRIMARY KEY, doc json); INSERT INTO c SELECT generate_series(1, 3000); INSERT INTO c VALUES (88888, '"\u0000"')`),
		repair: wayOut{"Let the job run, and remove the cause of a pause", inSource("DELETE FROM c WHERE id = 88888")},
	},
	{
		kind: health.Unverified, meaning: "`verify` has skipped a table, or has compared nothing", subject: "public.a", onlyVerify: true,
		setUp: cursorJob("id", upserted), cause: inSource("ALTER TABLE a ADD n int DEFAULT 1"),
		repair: wayOut{"Run the job, and verify again", inSource("INSERT INTO a VALUES (88888)")},
	},
}
