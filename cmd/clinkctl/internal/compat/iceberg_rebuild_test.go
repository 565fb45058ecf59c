//go:build linux && !slim

package compat

import "testing"

// The rebuilt data files have other bytes than the release wrote, and the manifest must describe them.
func TestIcebergRebuild(t *testing.T) {
	eachRelease(t, second, func(t *testing.T, release string) {
		finishing(t, release, "iceberg-decided", map[string]string{"resume": "resume"}, func(w *workspace, finish string) {
			w.remove("lake/shop/orders/data")
			w.ok(finish)
			w.requireTable(1, 8, 1)
			w.ok("verify orders.yaml --source")
			w.ok("verify orders.yaml --source --state absent")
		})
	})
}
