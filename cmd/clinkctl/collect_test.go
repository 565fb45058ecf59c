package main

import "testing"

func TestGrowth(t *testing.T) {
	for live, want := range map[int]int{0: 400, 1 << 20: 400, 8 << 20: 100, 16 << 20: 50, 80 << 20: 10, 1 << 40: 10} {
		if got := growth(live); got != want {
			t.Errorf("a heap of %d bytes: got %d percent, want %d", live, got, want)
		}
	}
}

func TestRelaxedGrowth(t *testing.T) {
	for live, want := range map[int]int{0: 100, 32 << 20: 100, 64 << 20: 50, 320 << 20: 10} {
		if got := relaxedGrowth(live); got != want {
			t.Errorf("a heap of %d bytes: got %d percent, want %d", live, got, want)
		}
	}
}
