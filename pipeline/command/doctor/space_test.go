package doctor

import (
	"errors"
	"testing"
)

func TestCheckSpace(t *testing.T) {
	for _, c := range []struct {
		free        int64
		err         error
		detail      string
		fix, warned bool
	}{
		{4<<20 - 1, nil, "3 MiB free", true, false},
		{4 << 20, nil, "4 MiB free, but the source has 10 MiB", true, true},
		{10 << 20, nil, "10 MiB free", false, false},
		{0, errors.New("statfs failed"), "statfs failed", true, true},
	} {
		var x Examined
		checkSpace(&x, "free space", c.free, 10<<20, c.err)
		if got := x.Checks[0]; got.Detail.String() != c.detail || (!got.Fix.IsZero()) != c.fix || got.Warning != c.warned {
			t.Errorf("got %+v, want %+v", got, c)
		}
	}
}
