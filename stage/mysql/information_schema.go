package mysql

import (
	"cmp"
	"context"

	"github.com/clinkctl/clinkctl/internal/batch"
	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

// maxListedNames limits the names after IN. MariaDB turns a list of 1,000 into a subquery, for which
// it may read every record or open every table.
const maxListedNames = 512

// catalogQuery reads the rows that a view of information_schema has for some tables.
type catalogQuery struct {
	view, output string
	rest         string // further conditions, each after AND, and ORDER BY

	databaseColumn, tableColumn string // if they are not table_schema and table_name
}

// forTables returns the query's SQL. Each row of its result begins with a table's name.
func (q catalogQuery) forTables(database string, names []string) string {
	// Given an equality, MariaDB need not list the database's directory.
	selection := " = " + textLiteral(names[0])
	if len(names) > 1 {
		selection = " IN (" + upsert.Join(names, ", ", func(_ int, name string) string { return textLiteral(name) }) + ")"
	}

	table := cmp.Or(q.tableColumn, "table_name")
	return "SELECT " + table + ", " + q.output + " FROM information_schema." + q.view +
		" WHERE " + cmp.Or(q.databaseColumn, "table_schema") + " = " + textLiteral(database) +
		" AND " + table + selection + " " + q.rest
}

// catalogRequest asks some queries about one table.
type catalogRequest struct {
	store   *store
	queries []catalogQuery
}

// catalogRows has one table's result for each query.
type catalogRows map[catalogQuery]dbconn.Result

// readCatalog runs queries about the table. All tables of a batch share one request.
func (s *store) readCatalog(ctx context.Context, queries ...catalogQuery) (catalogRows, error) {
	return batch.Do(ctx, s.pool, catalogRequest{s, queries}, s.pool.sendCatalogRequests)
}

// queryCatalog is readCatalog for a single query.
func (s *store) queryCatalog(ctx context.Context, query catalogQuery) (dbconn.Result, error) {
	rows, err := s.readCatalog(ctx, query)
	return rows[query], err
}

// catalogGroup is the requests that one statement answers.
type catalogGroup struct {
	query    catalogQuery
	database string
	names    []string
	requests []int // the index of each name's request
}

// groupCatalogRequests combines the requests that have a query and a database in common.
func groupCatalogRequests(requests []catalogRequest) (groups []*catalogGroup) {
	type groupKey struct {
		query    catalogQuery
		database string
	}
	latest := map[groupKey]*catalogGroup{}

	for i, r := range requests {
		for _, query := range r.queries {
			key := groupKey{query, r.store.database}
			g := latest[key]
			if g == nil || len(g.names) == maxListedNames {
				g = &catalogGroup{query: query, database: key.database}
				latest[key] = g
				groups = append(groups, g)
			}

			g.names = append(g.names, r.store.bareName)
			g.requests = append(g.requests, i)
		}
	}
	return groups
}

// sendCatalogRequests is the batch.Sender of readCatalog.
func (p *pool) sendCatalogRequests(ctx context.Context, requests []catalogRequest) []batch.Result[catalogRows] {
	groups := groupCatalogRequests(requests)
	steps := make([]step, len(groups))
	for i, g := range groups {
		steps[i].sql = g.query.forTables(g.database, g.names)
	}

	results := make([]batch.Result[catalogRows], len(requests))
	for i := range results {
		results[i].Value = catalogRows{}
	}

	for i, a := range p.runSteps(ctx, steps) {
		// MariaDB ignores case and accents in a list of names, so some rows may be of other tables.
		byTable := map[string][][]string{}
		for _, row := range a.Value.Rows {
			name := p.foldName(row[0])
			byTable[name] = append(byTable[name], row[1:])
		}

		g := groups[i]
		for j, name := range g.names {
			result := &results[g.requests[j]]
			if a.Err != nil {
				result.Err = a.Err
				continue
			}
			result.Value[g.query] = dbconn.Result{Columns: a.Value.Columns[1:], Rows: byTable[name]}
		}
	}
	return results
}
