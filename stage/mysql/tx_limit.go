package mysql

import (
	"context"
	"strconv"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/stage"
)

// TxLimit implements features.TxLimiter.
func (t tables) TxLimit(ctx context.Context, at stage.Place) (name string, bytes int64, _ error) {
	s, err := connect(ctx, t.shared, at)
	if err != nil {
		return "", 0, err
	}
	defer s.Close()

	// A SELECT would fail, since the variables of group replication exist only with its plugin.
	rows, err := dbconn.Collect[variable](s.read(ctx, `SHOW GLOBAL VARIABLES WHERE Variable_name IN
		('log_bin', 'max_binlog_cache_size', 'group_replication_group_name', 'group_replication_transaction_size_limit')`))
	if err != nil {
		return "", 0, err
	}

	values := map[string]string{}
	for _, row := range rows {
		values[row.VariableName] = row.Value
	}

	var applicable []string
	if values["log_bin"] == "ON" {
		applicable = append(applicable, "max_binlog_cache_size")
	}
	if values["group_replication_group_name"] != "" {
		applicable = append(applicable, "group_replication_transaction_size_limit")
	}

	for _, setting := range applicable {
		limit, err := strconv.ParseInt(values[setting], 10, 64)
		isSet := err == nil && limit > 0 // the cache's default is beyond an int64
		if isSet && (bytes == 0 || limit < bytes) {
			name = setting
			bytes = limit
		}
	}
	return name, bytes, nil
}
