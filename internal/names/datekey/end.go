package datekey

import "time"

// HasEnded reports whether the key's hour, day or month is over. A key names no time zone, so it is taken
// to be in UTC or in the zone of now, whichever is further ahead.
func (k Key) HasEnded(now time.Time) bool {
	_, offset := now.Zone()
	now = now.Add(time.Duration(max(offset, 0)) * time.Second)
	return !now.Before(k.Add(1).Time)
}
