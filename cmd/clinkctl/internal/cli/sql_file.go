package cli

import (
	"path/filepath"
	"strings"

	"github.com/clinkctl/clinkctl/pipeline/job"
)

func isSQLFile(name string) bool {
	return strings.EqualFold(filepath.Ext(name), ".sql") && !strings.Contains(name, "://")
}

// readSQLFile loads the settings of a SQL job file into s.
func (a *app) readSQLFile(s *settings, name string) error {
	text, err := readAtMost(name, job.MaxSQLBytes+1)
	if err != nil {
		return usageErrorf("read job file: %w", err)
	}
	s.file = filepath.Base(name)
	values, places, err := job.FromSQL(string(text), a.jobEnv(s))
	if err != nil {
		return err
	}
	s.places = places
	return s.viper.MergeConfigMap(values)
}
