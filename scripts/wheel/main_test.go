package main

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"
)

func TestPythonVersion(t *testing.T) {
	for version, want := range map[string]string{
		"1.2.3": "1.2.3", "1.2.3-rc.1": "1.2.3rc1", "1.2.3-beta2": "1.2.3b2", "1.2.3-nightly": "",
		"0.5.0-SNAPSHOT-0123456": "0.5.0.dev0+g0123456",
	} {
		if got, err := pythonVersion(version); got != want || (err != nil) != (want == "") {
			t.Errorf("%s: got %q, %v", version, got, err)
		}
	}
}

func TestTwoBuildsAreIdentical(t *testing.T) {
	var wheels [2][]byte
	for i := range wheels {
		dir := t.TempDir()
		err := pack([]string{"clinkctl-slim", "1.2.3", "darwin_arm64", "1790000000", "main.go", dir, "../../LICENSE"})
		if err == nil {
			wheels[i], err = os.ReadFile(filepath.Join(dir, "clinkctl_slim-1.2.3-py3-none-macosx_12_0_arm64.whl"))
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	if !bytes.Equal(wheels[0], wheels[1]) {
		t.Error("the wheels differ")
	}
}
