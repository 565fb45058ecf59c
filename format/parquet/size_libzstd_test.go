//go:build integration

package parquet

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

func TestSizeIsNearLibzstd(t *testing.T) {
	dir := t.TempDir()
	compareWithStock(t, func(pages [][]byte) int {
		args := []string{"-1", "--no-check", "--stdout"} // the level that pyarrow uses
		for i, page := range pages {
			name := filepath.Join(dir, fmt.Sprint(i))
			if err := os.WriteFile(name, page, 0o600); err != nil {
				t.Fatal(err)
			}
			args = append(args, name)
		}
		frames, err := exec.Command("zstd", args...).Output()
		if err != nil {
			t.Fatalf("run the program of the package zstd: %v", err)
		}
		return len(frames)
	})
}
