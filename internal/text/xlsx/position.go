package xlsx

import (
	"bytes"
	"cmp"
	"fmt"
	"strconv"
	"strings"
)

// The size of a sheet.
const (
	maxRows    = 1 << 20
	maxColumns = 1 << 14
)

// position is a cell's row and column, from 1.
type position struct{ row, column int32 }

// parsePosition reads a name such as B7 or $B$7.
func parsePosition(name []byte) (position, error) {
	p, ok := plainPosition(name)
	if !ok {
		p, ok = plainPosition(bytes.ToUpper(bytes.ReplaceAll(name, []byte("$"), nil)))
	}
	if !ok {
		return position{}, fmt.Errorf("%.20q is not a cell name", string(name))
	}
	return p, nil
}

// plainPosition reads a name such as B7, and reports whether it is valid.
func plainPosition(name []byte) (position, bool) {
	var column int32
	for len(name) > 0 && 'A' <= name[0] && name[0] <= 'Z' && column <= maxColumns {
		column = 26*column + int32(name[0]-'A') + 1
		name = name[1:]
	}

	row, err := parseInt(name)
	inRange := row >= 1 && row <= maxRows && column >= 1 && column <= maxColumns
	return position{int32(row), column}, err == nil && inRange
}

// parseRange returns the corners of a range such as B2:C4. An invalid corner is zero, so that the
// range covers no cell.
func parseRange(ref string) (first, last position) {
	from, to, _ := strings.Cut(ref, ":")
	first, _ = parsePosition([]byte(from))
	last, _ = parsePosition([]byte(to))
	return first, last
}

func (p position) compare(o position) int {
	return cmp.Or(cmp.Compare(p.row, o.row), cmp.Compare(p.column, o.column))
}

func (p position) String() string {
	name := strconv.Itoa(int(p.row))
	for n := p.column; n > 0; n = (n - 1) / 26 {
		name = string('A'+(n-1)%26) + name
	}
	return name
}
