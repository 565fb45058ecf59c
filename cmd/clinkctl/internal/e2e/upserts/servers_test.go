//go:build integration

package upserts

import "testing"

// These scenarios also run on SQLite. A server repeats them for its own statements, catalog and errors.

func TestPostgresCascades(t *testing.T) { cascadesSuite(t, postgres) }
func TestMySQLCascades(t *testing.T)    { cascadesSuite(t, mysql) }

func TestPostgresKeyTypes(t *testing.T) {
	everyKeyType(t, func(t *testing.T) target { return postgres(t).target })
}

func TestMySQLKeyTypes(t *testing.T) {
	everyKeyType(t, func(t *testing.T) target { return mysql(t).target })
}

func TestPostgresWholeTables(t *testing.T) { wholeTablesSuite(t, postgres) }
func TestMySQLWholeTables(t *testing.T)    { wholeTablesSuite(t, mysql) }

func TestPostgresCreatesOneTableAlike(t *testing.T) { oneTableSuite(t, postgres) }
func TestMySQLCreatesOneTableAlike(t *testing.T)    { oneTableSuite(t, mysql) }

func TestPostgresUpsertTakesDestinationKey(t *testing.T) { destinationKeySuite(t, postgres) }
func TestMySQLUpsertTakesDestinationKey(t *testing.T)    { destinationKeySuite(t, mysql) }

func TestPostgresOverwritten(t *testing.T) { overwritten(t, postgres, "a") }
func TestMySQLOverwritten(t *testing.T)    { overwritten(t, mysql, "a") }

func TestMySQLChildBeforeParent(t *testing.T) { childBeforeParent(t, mysql) }
