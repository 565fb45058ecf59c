// Package setting describes the keys of a job's file. Whoever decodes a key describes it where that is done, so that reference pages,
// schemas and help texts, which are made of the descriptions, say what the decoder does.
package setting

import (
	"fmt"
	"strconv"
	"strings"
	"time"
)

// Kind is what a value is.
type Kind string

// The kinds of values.
const (
	Text     Kind = "text"
	Whole    Kind = "number"
	Size     Kind = "size"     // a number of bytes: 1048576, 1MiB
	Duration Kind = "duration" // with its unit: 30s
	Truth    Kind = "true, false"
	Texts    Kind = "list of texts"
	Pairs    Kind = "list of name=value"
	List     Kind = "list"    // of mappings
	Mapping  Kind = "mapping" // of more keys
	Named    Kind = "mapping of names to texts"
)

// Key is one key of a job's file.
type Key struct {
	Path    string // "sinks.0.to": 0 stands for each element of a list
	Help    string
	Takes   []Kind // alternatives; none: it is not said
	Default string // "" where there is none, or Help tells it
	Choices []string
	// Least and Most bound numbers, sizes in bytes. Both are 0 where nothing does.
	Least, Most int64
	// Resource is set if the value makes the process contact a server or read something of its own.
	Resource Resource
}

// Resource is what a value names. A worker can restrict these.
type Resource string

// The kinds of resources. In a list of pairs, each value names one.
const (
	Secret  Resource = "secret"  // env:NAME or file:/path
	File    Resource = "file"    // a local file or directory
	URL     Resource = "url"     // a URL or an absolute path; other values name nothing
	Host    Resource = "host"    // host or host:port, in the backend's own protocol
	Profile Resource = "profile" // a named set of credentials
	Account Resource = "account" // a cloud account, which selects the server
)

// Below gives keys as they are called in a mapping at a path, "" for the top.
func Below(path string, keys []Key) []Key {
	if path == "" {
		return keys
	}
	below := make([]Key, len(keys))
	for i, k := range keys {
		k.Path = path + "." + k.Path
		below[i] = k
	}
	return below
}

// Bytes is a number of bytes that is shown as people write it: 64MiB.
type Bytes int64

func (n Bytes) String() string {
	for i, unit := range []string{"GiB", "MiB", "KiB"} {
		if shift := 30 - 10*i; n != 0 && n%(1<<shift) == 0 {
			return fmt.Sprintf("%d%s", int64(n>>shift), unit)
		}
	}
	return strconv.FormatInt(int64(n), 10)
}

// Shown writes a value as a job's file has it: 30s, true, 64MiB. Nothing is "".
func Shown[T comparable](v T) string {
	if d, ok := any(v).(time.Duration); ok && d >= time.Minute {
		return strings.Replace(strings.Replace(d.String(), "m0s", "m", 1), "h0m", "h", 1)
	}
	var nothing T
	if _, truth := any(v).(bool); v == nothing && !truth {
		return ""
	}
	return fmt.Sprint(v)
}
