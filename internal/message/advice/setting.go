// Package advice keeps the settings that a message names as data, so that the command line can spell
// them as its user would: as flags, or as keys of a job file. Everyone else sees plain text.
package advice

import (
	"fmt"
	"strings"

	"github.com/clinkctl/clinkctl/internal/message/cause"
)

// Setting is an argument of Textf or Errorf that names settings. Format it with %s.
type Setting struct {
	Name  string   // a job key or a connector's option; a nested key may omit its section
	Value string   // YAML: the value of Name, or a flow mapping of Owner's options
	Owner string   // a format or connector
	Sink  bool     // Owner is the format of the sink, not of the source
	Flags []string // each a flag that has a job key, with its value if any
	Verb  bool     // it starts with "set", or whichever verb suits the style

	Fixes     cause.Cause // what it removes, if it is a remedy
	SQL       bool        // it is a statement for one table
	ForSchema string      // the statement for all tables of that one's schema, or ""

	text string
}

// Style spells a setting.
type Style func(Setting) string

// String returns the default spelling.
func (s Setting) String() string { return s.text }

// Key names a setting: max_rejects.
func Key(name string) Setting { return Setting{Name: name, text: name} }

// Value names a setting with a value: on_empty: write.
func Value(name, value string) Setting {
	return Setting{Name: name, Value: value, text: name + ": " + value}
}

// Option names options of a connector, or of the source's format: csv: {skip: 1}.
func Option(owner, format string, args ...any) Setting {
	mapping := "{" + fmt.Sprintf(format, args...) + "}"
	return Setting{Owner: owner, Value: mapping, text: owner + ": " + mapping}
}

// SetOption is the advice to set one option of a connector: set the redis option value: json.
func SetOption(owner, name, value string) Setting {
	s := Option(owner, "%s: %s", name, value).Set()
	s.text = fmt.Sprintf("set the %s option %s: %s", owner, name, value)
	return s
}

// ConnectorKey names an option of a connector: iceberg.metadata_to. The command line gives its full
// path in the job, such as sinks.0.iceberg.metadata_to.
func ConnectorKey(owner, name string) Setting {
	return Setting{Owner: owner, Name: name, text: owner + "." + name}
}

// ConnectorValue names an option of a connector with a value: sftp.upload=direct. The command line gives
// a --set flag to paste.
func ConnectorValue(owner, name, value string) Setting {
	return Setting{Owner: owner, Name: name, Value: value, text: owner + "." + name + "=" + value}
}

// Flags names settings whose default spelling is flags: --mode upsert --delete-missing.
func Flags(flags ...string) Setting { return Setting{Flags: flags, text: strings.Join(flags, " ")} }

// Verbatim is text to paste that is the same in every style.
func Verbatim(text string) Setting { return Setting{text: text} }

// OfSink makes an Option refer to the sink's format: the sink's csv: {nul: keep}.
func (s Setting) OfSink() Setting {
	s.Sink = true
	s.text = "the sink's " + s.text
	return s
}

// Set adds the verb: set csv: {skip: 1}, but use --skip 1.
func (s Setting) Set() Setting {
	s.Verb = true
	s.text = "set " + s.text
	return s
}
