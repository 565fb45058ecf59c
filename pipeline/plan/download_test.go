package plan

import (
	"strings"
	"testing"
)

func TestDownloadToIsLocalAndKeepsTheExport(t *testing.T) {
	direct := Plan{Source: Source{Path: "sftp://u@host/*.csv"}}
	copied := direct
	copied.Source.DownloadTo = "/copies"
	if !copied.SameExport(direct) {
		t.Error("the setting changes the digest")
	}
	if err := copied.CheckShared(); err == nil || !strings.Contains(err.Error(), "download_to") {
		t.Errorf("CheckShared = %v", err)
	}
}
