//go:build integration && long && unix

package month_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
)

const ordersJob = `source:
  path: env:SHOP
  query: SELECT * FROM orders WHERE day = {key}
where: status <> 'test'
checks: [count(*) >= 0.5 * previous_count, min(amount) > 0]
sinks:
  - {to: "s3://BUCKET/orders/dt={key}/", format: parquet}
  - {to: env:REPORTS, table: orders, replace_where: "day = {key}", postgres: {two_phase: "TWO_PHASE"}}
`

// job is a line of the crontab.
type job struct {
	name, line string
	feed       *feed    // nil for the loader
	writes     []string // kinds of destination
	mistakes   []mistake

	mishaps      []mishap      // those that are still to come
	requests     map[phase]int // how many its last undisturbed run has sent
	wasCorrected bool          // a wrong command has been stopped
}

// mistake turns a job's command into one that would publish unwanted rows, by replacing some of its text.
type mistake struct{ right, wrong string }

func (m *month) installJobs() {
	m.jobs = []*job{{
		name:     "orders",
		line:     "clinkctl run orders.yaml --keys WEEK",
		feed:     m.orders,
		writes:   []string{lake, reports},
		mistakes: []mistake{{"--keys", "--where 'amount > 0' --keys"}, {"--keys", "--select 'id, day, amount * 100 AS amount, status' --keys"}},
	}, {
		name:     "customers",
		line:     "clinkctl export env:SHOP s3://BUCKET/customers/ --table customers --where 'NOT erased' --format parquet --overwrite --check 'count(*) >= previous_count'",
		feed:     m.customers,
		writes:   []string{lake},
		mistakes: []mistake{{"NOT erased", "erased OR id > 0"}, {"/customers/", "/costumers/"}},
	}, {
		name:     "events",
		line:     `clinkctl export env:SHOP env:REPORTS --table events --where "kind <> 'bot'" --cursor id --set sinks.0.postgres.two_phase=TWO_PHASE`,
		feed:     m.events,
		writes:   []string{reports},
		mistakes: []mistake{{"--table events", "--from-table events --table evnets"}, {"--cursor", "--select 'id, upper(kind) AS kind' --cursor"}},
	}, {
		name:     "payments to the lake",
		line:     "clinkctl export 'inbox/payments-*.csv' s3://BUCKET/payments/ --format parquet --incremental files --check 'sum(cents) = 0'",
		feed:     m.payments,
		writes:   []string{lake},
		mistakes: []mistake{{"inbox/payments-*", "inbox/*"}, {"/payments/", "/paymnets/"}, {"--format", "--select '* REPLACE (-cents AS cents)' --format"}},
	}, {
		name:     "payments to the table",
		line:     "clinkctl export 'inbox/payments-*.csv' env:REPORTS --table payments --mode upsert --primary-key id --incremental files --check 'sum(cents) = 0'",
		feed:     m.payments,
		writes:   []string{reports},
		mistakes: []mistake{{"inbox/payments-*", "inbox/*"}, {"--table payments", "--table paymnets"}},
	}, {
		name: "loader",
		line: "clinkctl load s3://BUCKET/ --loader warehouse -- configs/loaders/to-duckdb.py warehouse.duckdb",
	}}

	for _, j := range m.jobs {
		m.planMishaps(j)
	}

	configs, err := filepath.Abs("../../../../../configs")
	must(m.T, err)
	must(m.T, os.Symlink(configs, m.Path("configs")))
	m.WriteFile("orders.yaml", m.fillIn(ordersJob))
}

func (m *month) job(name string) *job {
	return m.jobs[slices.IndexFunc(m.jobs, func(j *job) bool { return j.name == name })]
}

// line returns a job's command for tonight.
func (m *month) line(j *job) string { return m.fillIn(j.line) }

func (m *month) fillIn(text string) string {
	// PostgreSQL allows prepared transactions only if it is configured to, and recovery differs without them.
	twoPhase := "auto"
	if *seed%2 == 0 {
		twoPhase = "off"
	}

	week := date(max(1, m.today-6)) + ".." + date(m.today)
	return strings.NewReplacer("BUCKET", m.bucket, "TWO_PHASE", twoPhase, "WEEK", week).Replace(text)
}

// assertDone checks the destinations of a job whose command has succeeded.
func (m *month) assertDone(j *job) {
	m.T.Helper()
	for _, destination := range j.writes {
		m.assertCurrent(j.feed, destination)
	}

	if j.feed != nil {
		return
	}
	for _, f := range m.feeds {
		if f.copies[warehouse] != nil && f.copies[lake].isCurrent {
			m.assertCurrent(f, warehouse)
		}
	}
}
