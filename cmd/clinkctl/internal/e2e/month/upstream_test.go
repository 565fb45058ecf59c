//go:build integration && long && unix

package month_test

import (
	"fmt"
	"os"
	"strconv"
	"strings"
)

// upstream is the shop's application, and the bank that delivers a file of payments for each day.
type upstream struct {
	orders, events, customers, payments *feed
	feeds                               []*feed

	statements map[int]statement // by day
	hasFees    bool

	cut        cut           // of the latest file, or "" if it is whole
	hasRefused map[*job]bool // that file
}

// statement is a file of the bank. Its last row is the payout, so only the whole file sums to zero.
type statement struct {
	columns []string
	rows    []row
}

func (m *month) openShop() {
	m.shop.query(`
		CREATE TABLE orders (id bigserial PRIMARY KEY, day date, amount numeric(10,2), status text);
		CREATE TABLE events (id bigserial PRIMARY KEY, kind text);
		CREATE TABLE customers (id serial PRIMARY KEY, points int, erased boolean)`)

	m.upstream = &upstream{
		orders:     newFeed("orders", lake, reports, warehouse),
		events:     newFeed("events", reports),
		customers:  newFeed("customers", lake, warehouse),
		payments:   newFeed("payments", lake, reports, warehouse),
		statements: map[int]statement{},
	}
	m.feeds = []*feed{m.orders, m.events, m.customers, m.payments}

	must(m.T, os.Mkdir(m.Path("inbox"), 0o700))
	m.WriteFile("inbox/sandbox.csv", "id,cents\n-1,100\n-2,-100\n") // not meant for any destination
}

// trade adds a day's business to the database. Every seventh row is one that the jobs must leave out.
func (m *month) trade() {
	m.shop.query(fmt.Sprintf(`
		INSERT INTO orders (day, amount, status)
			SELECT '%s', n * 1.25, CASE n %% 7 WHEN 0 THEN 'test' ELSE 'paid' END FROM generate_series(1, %d) n;
		INSERT INTO events (kind) SELECT CASE n %% 7 WHEN 0 THEN 'bot' ELSE 'visit' END FROM generate_series(1, %[2]d) n;
		INSERT INTO customers (points, erased) SELECT 0, n = 7 FROM generate_series(1, 7) n;
		UPDATE customers SET points = points + 1 WHERE id %% 5 = %d`,
		date(m.today), 14+m.random.IntN(7), m.today%5))
	m.noteShop()
}

// noteShop records which rows of the database the destinations should have.
func (m *month) noteShop() {
	m.orders.want(m.shop.rows("SELECT * FROM orders WHERE status <> 'test'"))
	m.events.want(m.shop.rows("SELECT * FROM events WHERE kind <> 'bot'"))
	m.customers.want(m.shop.rows("SELECT * FROM customers WHERE NOT erased"))
}

func (m *month) addColumns() {
	m.T.Log("-------- orders get the column channel, and payments the column fee")
	m.shop.query(fmt.Sprintf(`
		ALTER TABLE orders ADD channel text;
		ALTER TABLE orders ALTER channel SET DEFAULT 'web';
		UPDATE orders SET channel = 'app' WHERE day = '%s'`, date(m.today)))
	m.noteShop()
	m.hasFees = true
}

// correct changes the amounts of a past day, and deletes some of its orders.
func (m *month) correct(day int) {
	m.shop.query(fmt.Sprintf(`
		UPDATE orders SET amount = amount * 2 WHERE day = '%s';
		DELETE FROM orders WHERE day = '%[1]s' AND id %% 10 = 0`, date(day)))
	m.noteShop()

	for _, r := range m.statements[day].rows {
		r["cents"] += "0"
	}
	m.deliver(day)
}

// deliver writes a day's whole file to the inbox.
func (m *month) deliver(day int) {
	hadRows := m.cut == afterALine || m.cut == withinALine
	if hadRows && len(m.hasRefused) != 2 {
		m.T.Fatal("both jobs for payments should have refused the file that was cut short")
	}
	m.cut = ""
	m.WriteFile(statementPath(day), m.statementText(day))

	var rows []row
	for _, s := range m.statements {
		rows = append(rows, s.rows...)
	}
	m.payments.want(rows)
}

// A cut is the place at which an incomplete file ends.
type cut string

const (
	afterALine      cut = "after a line"
	withinALine     cut = "within a line"
	withinTheHeader cut = "within the header"
)

// deliverCutShort writes the start of today's file. None of its rows may reach a destination.
func (m *month) deliverCutShort(where cut) {
	m.T.Logf("-------- today's payments are cut short %s", where)
	lines := strings.SplitAfter(m.statementText(m.today), "\n")

	m.cut = where
	m.hasRefused = map[*job]bool{}

	last := 0
	if where != withinTheHeader {
		last = 1 + m.random.IntN(len(lines)/2-1)
	}
	if where != afterALine {
		lines[last] = lines[last][:1+m.random.IntN(len(lines[last])-2)]
	}
	m.WriteFile(statementPath(m.today), strings.Join(lines[:last+1], ""))
}

func statementPath(day int) string { return "inbox/payments-" + date(day) + ".csv" }

// statementText returns a day's file, whose rows it makes up the first time.
func (m *month) statementText(day int) string {
	if _, exists := m.statements[day]; !exists {
		m.statements[day] = m.newStatement(day)
	}
	s := m.statements[day]

	lines := []string{strings.Join(s.columns, ",")}
	for _, r := range s.rows {
		var values []string
		for _, column := range s.columns {
			values = append(values, r[column])
		}
		lines = append(lines, strings.Join(values, ","))
	}
	return strings.Join(lines, "\n") + "\n"
}

func (m *month) newStatement(day int) statement {
	s := statement{columns: []string{"id", "day", "cents"}}
	add := func(cents int) {
		s.rows = append(s.rows, row{"id": strconv.Itoa(1000*day + len(s.rows)), "day": date(day), "cents": strconv.Itoa(cents)})
	}

	total := 0
	for range 8 + m.random.IntN(8) {
		cents := 1 + m.random.IntN(10_000)
		total += cents
		add(cents)
	}
	add(-total)

	if m.hasFees {
		s.columns = append(s.columns, "fee")
		for _, r := range s.rows {
			r["fee"] = strconv.Itoa(m.random.IntN(100))
		}
	}
	return s
}
