package mysql

import (
	"fmt"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/table/migration"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

var (
	intColumn     = &column{name: "id", base: "int", kind: columnar.Int64}
	decimalColumn = &column{name: "amount", base: "decimal", kind: columnar.Decimal, precision: 9, scale: 2}
	timeColumn    = &column{name: "at", base: "time", kind: columnar.Time}
	foldedColumn  = &column{name: "code", base: "varchar", kind: columnar.String, charset: "utf8mb4", collation: "utf8mb4_general_ci"}
	quotedColumn  = &column{name: "a`b", base: "text", kind: columnar.String, charset: "utf8mb4"}
)

func tableOf(key []*column, values ...*column) *table {
	s := &store{name: "t", pool: &pool{maxPacket: 1 << 20}}
	return &table{store: s, key: key, values: values, prepared: newStatementCache(nil)}
}

func TestStatementText(t *testing.T) {
	exact := tableOf([]*column{intColumn}, quotedColumn)
	folded := tableOf([]*column{foldedColumn}, intColumn)
	composite := tableOf([]*column{intColumn, decimalColumn})

	for _, c := range []struct {
		table *table
		op    operation
		rows  int
		want  string
	}{
		{exact, upsertRows, 2, "INSERT INTO t (`id`, `a``b`) VALUES (?,?),(?,?) ON DUPLICATE KEY UPDATE `a``b` = VALUES(`a``b`)"},
		{exact, insertRows, 1, "INSERT INTO t (`id`, `a``b`) VALUES (?,?)"},
		{exact, updateRows, 2, "UPDATE t SET `a``b` = CASE WHEN `id` = ? THEN ? WHEN `id` = ? THEN ? END WHERE `id` IN (?,?)"},
		{exact, moveRows, 1, "UPDATE t SET `a``b` = ?, `id` = ? WHERE `id` IN (?)"},
		{exact, lockRows, 1, "(SELECT 0, 0 FROM t WHERE `id` = ? FOR UPDATE)"},
		{tableOf(nil, intColumn), upsertRows, 1, "INSERT INTO t (`id`) VALUES (?)"},

		// A key with several spellings takes the latest.
		{folded, upsertRows, 1, "INSERT INTO t (`code`, `id`) VALUES (?,?) ON DUPLICATE KEY UPDATE `code` = VALUES(`code`), `id` = VALUES(`id`)"},
		{folded, updateRows, 1, "UPDATE t SET `id` = ?, `code` = ? WHERE `code` IN (?)"},
		{folded, updateValues, 1, "UPDATE t SET `id` = ? WHERE `code` IN (?)"},

		// The server would compare these keys as floats or text.
		{composite, deleteRows, 1, "DELETE FROM t WHERE `id` = ? AND `amount` = CAST(? AS decimal(9,2))"},
		{tableOf([]*column{timeColumn}), deleteRows, 2, "DELETE FROM t WHERE `at` = ? OR `at` = ?"},
	} {
		if got := c.table.statement(c.op, c.rows); got != c.want {
			t.Errorf("got  %s\nwant %s", got, c.want)
		}
	}
}

// operationsOn returns n operations. Each value is a number: the row, and then the field.
func operationsOn(t *table, n int) (ops []upsert.Op) {
	tuple := func(row, first, fields int) (values upsert.Tuple) {
		for i := range fields {
			values = values.Append(fmt.Appendf(nil, "%d%d", row+1, first+i))
		}
		return values
	}
	for row := range n {
		ops = append(ops, upsert.Op{Key: tuple(row, 0, len(t.key)), Values: tuple(row, 3, len(t.values)), From: tuple(row, 6, len(t.key))})
	}
	return ops
}

func TestEveryPlaceholderHasAnArgument(t *testing.T) {
	versioned := tableOf([]*column{foldedColumn, intColumn}, quotedColumn, decimalColumn)
	versioned.traits.Version = 2

	for _, table := range []*table{tableOf([]*column{intColumn}, quotedColumn), tableOf([]*column{foldedColumn}, intColumn), versioned} {
		for op := upsertRows; op <= identifyRows; op++ {
			for _, rows := range []int{1, 3, 300, 3000} {
				n := table.bindArguments(op, operationsOn(table, rows))
				placeholders := strings.Count(table.statement(op, n), "?")
				if n == 0 || placeholders != len(table.args) || placeholders > maxParameters {
					t.Errorf("operation %d on %d of %d rows has %d placeholders and %d arguments", op, n, rows, placeholders, len(table.args))
				}
			}
		}
	}
}

func TestMoveFindsRowsByTheirFormerKeys(t *testing.T) {
	table := tableOf([]*column{intColumn}, intColumn)
	table.bindArguments(moveRows, operationsOn(table, 2))

	// The values of both rows, their new keys, and then the WHERE clause.
	if got, want := fmt.Sprint(table.args), "[16 13 26 23 16 10 26 20 16 26]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestStatementFitsThePacket(t *testing.T) {
	table := tableOf([]*column{intColumn}, quotedColumn)
	for size, want := range map[int]int{10: 5, 300 << 10: 2, 2 << 20: 1} {
		ops := operationsOn(table, 5)
		for i := range ops {
			ops[i].Values = upsert.Tuple{}.Append(make([]byte, size))
		}
		if got := table.statementRows(upsertRows, ops); got != want {
			t.Errorf("values of %d bytes: a statement takes %d rows, want %d", size, got, want)
		}
	}
}

func TestModifyKeepsTheRestOfTheDefinition(t *testing.T) {
	const created = "CREATE TABLE `t` (\n" +
		"  `n` int(11) NOT NULL DEFAULT 5 COMMENT 'is NOT NULL',\n" +
		"  `c` char(3) COLLATE latin1_bin DEFAULT NULL,\n" +
		"  `z` int(5) unsigned zerofill DEFAULT NULL\n)"
	number := &column{name: "n", base: "int", declared: "int(11)"}
	char := &column{name: "c", base: "char", declared: "char(3)"}
	padded := &column{name: "z", base: "int", declared: "int(5) unsigned zerofill"}
	bigint := stage.ColumnChange{Type: columnar.Type{Kind: columnar.Int64}}

	check := func(want string) func(string, error) {
		return func(got string, err error) {
			t.Helper()
			if err != nil {
				got = err.Error()
			}
			if got != want {
				t.Errorf("got  %s\nwant %s", got, want)
			}
		}
	}
	check("MODIFY COLUMN `n` int(11) NULL DEFAULT 5 COMMENT 'is NOT NULL'")(number.relax(created))
	check("MODIFY COLUMN `n` bigint NOT NULL DEFAULT 5 COMMENT 'is NOT NULL'")(number.widen(bigint, created))
	check("MODIFY COLUMN `c` char(9) COLLATE latin1_bin DEFAULT NULL")(char.widen(stage.ColumnChange{Type: columnar.Type{Kind: columnar.String}, Length: 9}, created))
	check("the padding of its values would change")(padded.widen(bigint, created))
	check("SHOW CREATE TABLE does not have its definition")(intColumn.widen(bigint, created))
}

func TestBoundsAreData(t *testing.T) {
	for _, c := range []struct {
		column *column
		bound  migration.Bound
		want   string
	}{
		{intColumn, migration.Bound{Kind: columnar.Int64, From: "-1", To: "10"}, "`id` >= -1 AND `id` < 10"},
		{intColumn, migration.Bound{Kind: columnar.Int64, From: "1 OR 1"}, "`id` >= '1 OR 1'"},
		{quotedColumn, migration.Bound{Kind: columnar.String, Values: []string{`it's \`}}, "CAST(CONVERT(`a``b` USING utf8mb4) AS BINARY) IN ('it''s \\\\')"},
	} {
		if got := boundCondition(c.column, c.bound); !strings.Contains(got, c.want) {
			t.Errorf("got  %s\nwant %s", got, c.want)
		}
	}
}
