package spelling

import "github.com/clinkctl/clinkctl/columnar"

// parseRounded is Parse for a value that has more digits than its type holds; see Vector.ParseRounded.
func parseRounded(v *columnar.Vector, t columnar.Type, text []byte) error {
	err := v.ParseRounded(t, text)
	if err == nil || !t.Kind.Temporal() {
		return err
	}

	if canonical, kind := Temporal(nil, text, true); kind != 0 {
		return v.ParseRounded(t, canonical)
	}
	return err
}

// NeedsRounding reports whether a text is a value of a type only if a lossy cast rounds it.
func NeedsRounding(t columnar.Type, text []byte) bool {
	if !IsNumber(t.Kind) && !t.Kind.Temporal() {
		return false
	}

	var v columnar.Vector
	return Parse(&v, t, text) != nil && parseRounded(&v, t, text) == nil
}
