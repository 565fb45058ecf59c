package hdfs

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/colinmarc/hdfs/v2/hadoopconf"
)

// hadoopConf reads Hadoop's configuration, if there is one, and returns its directory. A directory that is
// named must have one.
func (c *client) hadoopConf() (_ hadoopconf.HadoopConf, dir string, _ error) {
	named := cmp.Or(c.conf, os.Getenv("HADOOP_CONF_DIR"))
	dirs := []string{"/etc/hadoop/conf"}
	if named != "" {
		dirs = []string{named}
	} else if home := os.Getenv("HADOOP_HOME"); home != "" {
		dirs = append([]string{filepath.Join(home, "etc", "hadoop"), filepath.Join(home, "conf")}, dirs...)
	}

	for _, dir := range dirs {
		conf, err := hadoopconf.Load(dir)
		if err != nil {
			return nil, dir, fmt.Errorf("read the Hadoop configuration in %s: %w", dir, err)
		}
		if conf != nil {
			return expandVariables(conf), dir, nil
		}
	}

	if named != "" {
		return nil, named, fmt.Errorf("%s has no core-site.xml or hdfs-site.xml; check the hdfs option conf, or HADOOP_CONF_DIR", named)
	}
	return nil, "", nil
}

var confVariable = regexp.MustCompile(`\$\{[^{}$ ]+\}`)

// maxSubstitutions ends a cycle of variables. It is Hadoop's own limit.
const maxSubstitutions = 20

// expandVariables replaces ${name} and ${env.NAME} in the values, as Hadoop does. An unknown one stays.
func expandVariables(conf hadoopconf.HadoopConf) hadoopconf.HadoopConf {
	valueOf := func(variable string) string {
		name := variable[len("${") : len(variable)-len("}")]
		if env, isEnv := strings.CutPrefix(name, "env."); isEnv {
			return cmp.Or(os.Getenv(env), variable)
		}
		return cmp.Or(conf[name], variable)
	}

	expanded := hadoopconf.HadoopConf{}
	for name, value := range conf {
		for i := 0; i < maxSubstitutions && len(value) < 1<<16; i++ {
			value = confVariable.ReplaceAllStringFunc(value, valueOf)
		}
		expanded[name] = value
	}
	return expanded
}
