package sift

import (
	"errors"
	"math/rand/v2"
	"slices"
	"testing"
)

func TestRowsStoresExactlyTheGoodRows(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 500 {
		rate, namesRow := random.Float64()*random.Float64(), random.IntN(2) == 0
		var rows, good, bad []int
		for i := range random.IntN(200) {
			rows = append(rows, i)
			if random.Float64() < rate {
				bad = append(bad, i)
			} else {
				good = append(good, i)
			}
		}

		var stored, refused []int
		try := func(some []int) (*Refusal, error) {
			at := slices.IndexFunc(some, func(row int) bool { return slices.Contains(bad, row) })
			switch {
			case at < 0:
				stored = append(stored, some...)
				return nil, nil
			case namesRow:
				return &Refusal{Row: at + 1}, nil
			}
			return &Refusal{}, nil
		}
		err := Rows(rows, try, func(row int, _ error) error {
			refused = append(refused, row)
			return nil
		})

		if err != nil || !slices.Equal(stored, good) || !slices.Equal(refused, bad) {
			t.Fatalf("bad rows %v: stored %v, refused %v, error %v", bad, stored, refused, err)
		}
	}
}

func TestOneBadRowTakesFewAttempts(t *testing.T) {
	rows := make([]int, 1<<16)
	rows[40_000] = 1

	attempts, stop := 0, errors.New("stop")
	try := func(some []int) (*Refusal, error) {
		attempts++
		if slices.Contains(some, 1) {
			return &Refusal{Err: stop}, nil
		}
		return nil, nil
	}
	err := Rows(rows, try, func(_ int, err error) error { return err })

	if err != stop || attempts > 20 {
		t.Errorf("%d attempts, error %v", attempts, err)
	}
}
