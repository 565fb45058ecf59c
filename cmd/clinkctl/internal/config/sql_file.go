package config

import (
	"path/filepath"
	"strings"

	"github.com/clinkctl/clinkctl/pipeline/job"
)

func isSQLFile(name string) bool {
	return strings.EqualFold(filepath.Ext(name), ".sql") && !strings.Contains(name, "://")
}

// readSQLFile loads the settings of a SQL job file into s.
func (s *Settings) readSQLFile(name string, env job.Env) error {
	text, err := readAtMost(name, job.MaxSQLBytes+1)
	if err != nil {
		return UsageErrorf("read job file: %w", err)
	}
	s.file = filepath.Base(name)
	env.File = s.file
	values, places, err := job.FromSQL(string(text), env)
	if err != nil {
		return err
	}
	s.places = places
	return s.viper.MergeConfigMap(values)
}

// IsJobFile reports whether arg names a job file rather than a job or run.
func IsJobFile(arg string) bool {
	ext := filepath.Ext(arg)
	return ext == ".yaml" || ext == ".yml" || isSQLFile(arg)
}
