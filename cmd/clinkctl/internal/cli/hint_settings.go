package cli

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/config"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/ui"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/setting"
	"github.com/clinkctl/clinkctl/stage"
)

// spell is the advice.Style of the command line: flags if the user gave no job file, and job keys
// otherwise. The JSON log is for programs, and keeps the default spelling.
//
//	set csv: {skip: 1}                 use --skip 1
//	set csv: {trim: true}              use --set source.csv.trim=true
//	set the sink's csv: {nul: keep}    use --set sinks.0.csv.nul=keep
//	on_empty: write                    --on-empty write
//	max_folders                        --max-folders
//	sftp.upload=direct                 --set sinks.0.sftp.upload=direct
func (c *console) spell(s advice.Setting) string {
	words, verb := "", ""

	switch {
	case c.jsonLog || c.flags == nil:
	case s.Owner != "" && s.Name != "":
		words = c.asConnectorPath(s)
	case c.flagsOnly:
		words, verb = cmp.Or(c.shorthand.asSetFlags(s), c.asFlags(s)), "use "
	case c.jobFile:
		words, verb = c.asKeys(s.Flags), "set "
	}

	switch {
	case words == "":
		return s.String()
	case s.Verb:
		return verb + words
	}
	return words
}

// asConnectorPath returns the path of a connector's option in the job or, if it has a value, the flag that
// sets it. It returns "" unless the job uses that connector exactly once.
func (c *console) asConnectorPath(s advice.Setting) string {
	section := c.connectorSection(s.Owner)
	if section == "" {
		return ""
	}

	path := section + "." + s.Name
	if s.Value == "" {
		return path
	}
	return "--set " + ui.ShellQuote(path+"="+s.Value)
}

// asFlags returns the flags for a setting, or "" if it has none or is spelled as flags already.
func (c *console) asFlags(s advice.Setting) string {
	section, mapping := "", s.Value
	option, isJobKey := jobKey(s.Name)
	switch {
	case s.Sink:
		section = "sinks.0." + s.Owner
	case slices.Contains(c.formats, s.Owner):
		section = "source." + s.Owner
	case s.Owner != "":
		section = c.connectorSection(s.Owner)
	case isJobKey && s.Value != "":
		return config.Arguments(c.flags, "", "{"+option.Path+": "+s.Value+"}")
	case isJobKey && option.Flag != config.FileOnly:
		return "--" + option.Name()
	case s.Value != "":
		section, mapping = c.connectorSection(s.Name), "{"+s.Name+": "+s.Value+"}"
	}
	if section == "" {
		return ""
	}
	return config.Arguments(c.flags, section, mapping)
}

// jobKey finds the key that has a path or, failing that, the first whose path ends in that name.
func jobKey(name string) (config.Option, bool) {
	keys := slices.Concat(config.JobOptions(), config.JobKeys())
	at := slices.IndexFunc(keys, func(o config.Option) bool { return o.Path == name })
	if at < 0 {
		at = slices.IndexFunc(keys, func(o config.Option) bool { return strings.HasSuffix(o.Path, "."+name) })
	}
	if at < 0 {
		return config.Option{}, false
	}
	return keys[at], true
}

// asKeys returns the job keys for flags, or "" unless it can replace them all. It leaves a flag that
// is on the command line, where it would override the job file.
func (c *console) asKeys(flags []string) string {
	options := config.JobOptions()
	var keys []string
	for _, flag := range flags {
		name, value, _ := strings.Cut(strings.TrimPrefix(flag, "--"), " ")
		at := slices.IndexFunc(options, func(o config.Option) bool { return o.Name() == name })
		f := c.flags.Lookup(name)
		if at < 0 || f == nil || f.Changed {
			return ""
		}

		key := strings.TrimPrefix(options[at].Path, "sinks.0.")
		switch {
		case f.NoOptDefVal != "":
			key += ": " + strconv.FormatBool(name != config.NoHeaderFlag)
		case value != "":
			key += ": " + value
		}
		keys = append(keys, key)
	}
	return strings.Join(keys, " and ")
}

// locateConnectors records where a job's connectors take their options.
func (c *console) locateConnectors(p plan.Plan) {
	c.connectors = nil
	for _, b := range c.backends {
		if p.Source.Traits().Files && strings.HasPrefix(p.Source.Path, b.Scheme+"://") {
			c.connectors = append(c.connectors, "source."+b.Name)
		}
		for i, sink := range p.Sinks {
			scheme, _, isURL := strings.Cut(sink.To, "://")
			hasScheme := scheme == b.Scheme || slices.Contains(b.Aliases, scheme)
			if isURL && !sink.Rejects && hasScheme {
				c.connectors = append(c.connectors, "sinks."+strconv.Itoa(i)+"."+b.Name)
			}
		}
	}
}

// connectorSection returns the section of the job's connector that has this name or option, or ""
// unless there is exactly one.
func (c *console) connectorSection(name string) (found string) {
	for _, section := range c.connectors {
		matches := func(b stage.Backend) bool {
			hasOption := slices.ContainsFunc(b.Options, func(k setting.Key) bool { return k.Path == name })
			return strings.HasSuffix(section, "."+b.Name) && (name == b.Name || hasOption)
		}
		if !slices.ContainsFunc(c.backends, matches) {
			continue
		}

		if found != "" {
			return ""
		}
		found = section
	}
	return found
}
