package decode

import (
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"testing"

	"github.com/clinkctl/clinkctl/setting"
)

func result[T any](v T, err error) string {
	if err != nil {
		return err.Error()
	}
	return fmt.Sprint(v)
}

func TestParsers(t *testing.T) {
	size := Size(1, math.MaxInt64)
	for _, c := range [][2]string{
		{result(size("2 MiB")), "2097152"},
		{result(size("1TiB")), "1099511627776"},
		{result(size(json.Number("5242880"))), "5242880"},
		{result(size("5MB")), `has an ambiguous unit in "5MB"; use MiB (1048576 bytes)`},
		{result(size("1.5GiB")), `must be a whole number of bytes, KiB, MiB, GiB or TiB, got "1.5GiB"`},
		{result(size("-16777215TiB")), `is out of range: "-16777215TiB"`}, // would wrap to 1TiB
		{result(Size(1, 1<<20)("1GiB")), "must be from 1 to 1MiB, got 1GiB"},
		{result(Int(1, 3)("3")), "3"},
		{result(Int(1, 3)(1.5)), "must be an integer, got 1.5"},
		{result(Bool("true")), "true"},
		{result(Bool([]any{true})), "must be true or false, got a list"},
		{result(Duration(0)), "0s"},
		{result(Duration("-1s")), "must not be negative, got -1s"},
		{result(Strings("a")), "[a]"},
		{result(Choice("fail", "null")(nil)), "must be a string, got null; put it in quotes"},
		{result(Choice("none", "gzip", "zstd")("gizp")), `must be none, gzip or zstd, got "gizp"`},
	} {
		if c[0] != c[1] {
			t.Errorf("got %s, want %s", c[0], c[1])
		}
	}
}

func TestOptionsReportEveryErrorByName(t *testing.T) {
	o := NewOptions("csv", map[string]any{"skip": "x", "skpi": 1})
	if n := Get(&o.Mapping, setting.Key{Path: "skip"}, 7, Int(0, 9)); n != 7 {
		t.Errorf("got %d, want the fallback", n)
	}
	err := o.Err()
	const want = "csv option skip must be an integer, got \"x\"\ncsv option skpi is unknown; valid keys: skip"
	if first, ok := errors.AsType[*setting.OptionError](err); !ok || first.Name != "skip" || err.Error() != want {
		t.Errorf("got %v, want %s", err, want)
	}
}
