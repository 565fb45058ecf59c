package spelling

import "github.com/clinkctl/clinkctl/columnar"

// ParseColumn is Parse for a column, which may be Lenient or have a lossy cast.
func ParseColumn(v *columnar.Vector, c *columnar.Column, text []byte) error {
	err := Parse(v, c.Type, text)
	if err != nil && c.Cast == columnar.CastLossy && parseRounded(v, c.Type, text) == nil {
		return nil
	}
	kind := c.Type.Kind.Micros()
	if err == nil || !c.Lenient || kind != columnar.Timestamp && kind != columnar.TimestampTZ {
		return err
	}
	full, seen := Temporal(nil, text, true)
	if seen == columnar.Date {
		full = append(full, " 00:00:00"...)
	} else if seen != columnar.Timestamp {
		return err
	}
	if kind == columnar.TimestampTZ {
		full = append(full, 'Z')
	}
	return v.Parse(c.Type, full)
}

// ParseUTC parses a timestamp with an optional offset as microseconds.
func ParseUTC(text []byte) (int64, error) {
	if len(text) > 0 && text[len(text)-1] != 'Z' {
		if micros, err := columnar.ParseTimestamp(text); err == nil {
			return micros, nil
		}
	}
	return columnar.ParseTimestampTZ(text)
}
