package mysql

import (
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/internal/table/tablename"
)

func TestNoReadLockIfReadersCanGoFirst(t *testing.T) {
	for _, count := range []string{"4294967295", "18446744073709551615"} {
		defaults := server{"low_priority_updates": "OFF", "max_write_lock_count": count}
		if setting := defaults.readerPriority(); setting != "" {
			t.Errorf("the default of %s prevents locks", setting)
		}
	}

	table := tablename.Name{Schema: "shop", Table: "t"}
	for setting, value := range map[string]string{"low_priority_updates": "ON", "max_write_lock_count": "10"} {
		locks := &readLocks{log: &changeLog{server: server{setting: value}}} // which cannot connect
		locks.add(table)

		locked, err := locks.while(t.Context(), func() error { return nil })
		if err != nil || locked[table] || !strings.Contains(locks.failures[table], setting) {
			t.Errorf("%s: locked %v, reason %q, error %v", setting, locked, locks.failures[table], err)
		}
	}
}
