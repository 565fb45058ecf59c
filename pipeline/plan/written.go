package plan

import "strings"

// Written returns a destination as users know it: that of many tables has their variables.
func (s Sink) Written() string {
	switch {
	case s.Tables == "":
		return s.To
	case s.Records == nil:
		return strings.TrimSuffix(s.To, "/") + "/" + s.Tables
	}
	server, _, _ := strings.Cut(s.To, "?")
	return server + ", table " + s.Tables
}
