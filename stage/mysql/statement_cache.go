package mysql

import (
	"context"
	"database/sql"
	"sync"
)

// maxPrepared limits the statements of a statementCache. By default, a server allows 16,382 for all its
// sessions, and the application's statements fail too once those are used up.
const maxPrepared = 512

// shape identifies one of a table's statements.
type shape struct {
	op   operation
	rows int
}

// statementCache has the prepared statements of one table, or of all tables of a transaction.
type statementCache struct {
	preparer session

	mu      sync.Mutex
	byTable map[*table]map[shape]*sql.Stmt
	total   int
}

func newStatementCache(preparer session) *statementCache {
	return &statementCache{preparer: preparer, byTable: map[*table]map[shape]*sql.Stmt{}}
}

// get returns a statement, which it prepares if necessary. It is valid until the next call.
func (c *statementCache) get(ctx context.Context, t *table, s shape) (*sql.Stmt, error) {
	c.mu.Lock()
	defer c.mu.Unlock()

	if statement := c.byTable[t][s]; statement != nil {
		return statement, nil
	}

	// Evict any table. Tables take turns, so the least recently used would be the next one needed.
	for other := range c.byTable {
		if c.total < maxPrepared {
			break
		}
		c.evict(other)
	}

	statement, err := c.preparer.PrepareContext(ctx, t.statement(s.op, s.rows))
	if err != nil {
		return nil, err
	}

	if c.byTable[t] == nil {
		c.byTable[t] = map[shape]*sql.Stmt{}
	}
	c.byTable[t][s] = statement
	c.total++
	return statement, nil
}

// count returns the number of a table's statements.
func (c *statementCache) count(t *table) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.byTable[t])
}

// release closes a table's statements.
func (c *statementCache) release(t *table) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.evict(t)
}

// evict is release for a caller that holds mu.
func (c *statementCache) evict(t *table) {
	for _, statement := range c.byTable[t] {
		_ = statement.Close() // at worst, it lasts as long as its connection
	}
	c.total -= len(c.byTable[t])
	delete(c.byTable, t)
}
