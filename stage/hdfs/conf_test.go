package hdfs

import (
	"os"
	"path/filepath"
	"testing"
)

func TestHadoopConfIsFoundAndExpanded(t *testing.T) {
	home := t.TempDir()
	dir := filepath.Join(home, "etc", "hadoop")
	const site = `<configuration>
		<property><name>host</name><value>${env.NAMENODE_HOST}</value></property>
		<property><name>address</name><value>${host}:8020${unknown}</value></property>
		<property><name>cycle</name><value>${cycle}</value></property>
	</configuration>`
	if err := os.MkdirAll(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "core-site.xml"), []byte(site), 0o644); err != nil {
		t.Fatal(err)
	}
	t.Setenv("HADOOP_CONF_DIR", "")
	t.Setenv("HADOOP_HOME", home)
	t.Setenv("NAMENODE_HOST", "nn1")

	conf, found, err := new(client).hadoopConf()
	if err != nil || found != dir || conf["address"] != "nn1:8020${unknown}" {
		t.Errorf("got %v in %q (%v)", conf, found, err)
	}
}
