package databases

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// accounts is the number of rows in the tables wallets and cards.
const accounts = 300

// ledgerTables create a chain of foreign keys whose order is neither that of the names nor of the sizes.
var ledgerTables = []string{
	"CREATE TABLE wallets (id bigint PRIMARY KEY, amount bigint NOT NULL)",
	"CREATE TABLE cards (id bigint PRIMARY KEY, amount bigint NOT NULL, wallet bigint NOT NULL, FOREIGN KEY (wallet) REFERENCES wallets (id))",
	"CREATE TABLE fees (id bigint PRIMARY KEY, amount bigint NOT NULL, card bigint NOT NULL, FOREIGN KEY (card) REFERENCES cards (id))",
}

// ledger is a source in which every transaction moves 3 from a wallet: 2 to a card, and 1 to a new fee.
// Money moves one way, so that tables from different snapshots cannot balance by chance.
type ledger struct {
	*database
	commits atomic.Int64
}

// startLedger creates the tables, and runs two writers until the test ends.
func startLedger(db *database) *ledger {
	l := &ledger{database: db}
	var wallets, cards []string
	for id := range accounts {
		wallets, cards = append(wallets, fmt.Sprintf("(%d, 0)", id)), append(cards, fmt.Sprintf("(%d, 0, %[1]d)", id))
	}
	db.exec(ledgerTables...)
	db.exec("INSERT INTO wallets VALUES "+strings.Join(wallets, ","), "INSERT INTO cards VALUES "+strings.Join(cards, ","))
	var writers sync.WaitGroup
	for writer := range 2 {
		s := db.connect(db.url)
		if db.connector.Name == "sqlite" {
			check(db.T, s("PRAGMA synchronous = OFF; PRAGMA busy_timeout = 30000"))
		}
		writers.Go(func() { l.write(db.T.Context(), s, writer) })
	}
	db.T.Cleanup(writers.Wait)
	return l
}

// write changes the rows whose ID has the parity writer, so that the two writers never deadlock.
func (l *ledger) write(ctx context.Context, s session, writer int) {
	random := rand.New(rand.NewPCG(*seed, uint64(writer)))
	for fee := writer; ctx.Err() == nil; fee += 2 {
		wallet, card := 2*random.IntN(accounts/2)+writer, 2*random.IntN(accounts/2)+writer
		for _, statement := range []string{"BEGIN",
			fmt.Sprint("UPDATE wallets SET amount = amount - 3 WHERE id = ", wallet),
			fmt.Sprint("UPDATE cards SET amount = amount + 2 WHERE id = ", card),
			fmt.Sprintf("INSERT INTO fees VALUES (%d, 1, %d)", fee, card), "COMMIT",
		} {
			if err := s(statement); err != nil {
				l.T.Errorf("%s: %v", statement, err)
				return
			}
		}
		l.commits.Add(1)
		time.Sleep(5 * time.Millisecond) // leaves the processor to the export
	}
}

// total summarizes a copy of one table.
type total struct{ rows, ids, amount int64 }

// totals summarizes a copy of the ledger, by table.
type totals map[string]total

// balanced reports whether the copy is the whole ledger at one time, with each row once.
func (t totals) balanced() bool {
	n := t["fees"].rows
	return len(t) == 3 && t["fees"] == total{n, n, n} && t["cards"] == total{accounts, accounts, 2 * n} && t["wallets"] == total{accounts, accounts, -3 * n}
}
