package cli

import (
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/config"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/setting"
	"github.com/clinkctl/clinkctl/stage"
)

// Messages name settings as a job file does, and are rewritten here for users of flags:
//
//	set csv: {skip: 1}                 use --skip 1
//	set csv: {trim: true}              use --set source.csv.trim=true
//	set the sink's csv: {nul: keep}    use --set sinks.0.csv.nul=keep
//	set on_empty: write                set --on-empty write
//	increase max_folders               increase --max-folders

const (
	quotedText  = `"(?:[^"\\]|\\.)*"`
	flowMapping = `\{\w+: (?:` + quotedText + `|'[^']*'|[^{}"'])*\}`
	command     = `\bclinkctl (?:run|position|history|resume|forget|plan|preview) [^;\n\x60]*`
	// literal matches values and suggested commands, which are never rewritten, and an escaped quote,
	// which opens no value. verbatim adds what only resembles the name of a setting.
	literal  = `\\"|` + quotedText + "|" + command
	verbatim = literal + `|--set '[^']*'|(?:--set|column) \S+| \S+ in (?:the|a) job`
)

var (
	// optionsMention matches the options of a format or connector. A bare mapping after "or"
	// continues the previous one's section.
	optionsMention = regexp.MustCompile(literal + `|\b([Ss]et )?(the sink's )?([a-z0-9]+): (` + flowMapping + `)|\bor (` + flowMapping + `)`)
	// valueMention matches one setting with a plain value.
	valueMention = regexp.MustCompile(verbatim + `|(^|[ (])((?:[Ss]et|use|with|or|and) |set the \w+ option )?([a-z][a-z0_.]*): (\w+)`)
	// nameMention matches a compound setting name that stands alone as a word.
	nameMention = regexp.MustCompile(verbatim + `|(^|[ (])([a-z]+(?:[_.][a-z0]+)+)($|[ ,;)\n]|\.$|\. )`)
	// flagMention matches advice to use one or more flags, each with the word that follows it.
	flagMention = regexp.MustCompile(verbatim + `|(\b(?:[Uu]se|[Ss]et|with|or|increase|raise|lower) |; )(--[a-z-]+(?: \w[\w/=-]*)?(?: --[a-z-]+(?: \w[\w/=-]*)?)*)`)
)

// choices are the values that tell a setting from prose such as "subtasks: must be positive".
var choices = strings.Fields("true false reject fail skip write abort resume warn add evolve export checkpoint files cursor upsert replace append ours keep drop")

// withSettingNames rewrites the settings in a message as flags if the user gave no job file, and
// advice about flags as job keys otherwise. The JSON log is for programs, and is left as it is.
func (c *console) withSettingNames(message string) string {
	switch {
	case c.jsonLog || c.flags == nil:
		return message
	case c.flagsOnly:
		return c.nameFlags(c.valuesAsFlags(c.optionsAsFlags(message)))
	case c.jobFile:
		return c.flagsAsKeys(message)
	}
	return message
}

// replace is ReplaceAllStringFunc with submatches. rewrite returns "" to keep a match.
func replace(pattern *regexp.Regexp, text string, rewrite func(m []string) string) string {
	var out strings.Builder
	end := 0
	for _, at := range pattern.FindAllStringSubmatchIndex(text, -1) {
		m := make([]string, len(at)/2)
		for i := range m {
			m[i] = text[max(at[2*i], 0):max(at[2*i+1], 0)]
		}
		if rewritten := rewrite(m); rewritten != "" {
			out.WriteString(text[end:at[0]] + rewritten)
			end = at[1]
		}
	}
	return out.String() + text[end:]
}

func (c *console) optionsAsFlags(message string) string {
	section := ""
	return replace(optionsMention, message, func(m []string) string {
		verb, sink, name, mapping := m[1], m[2], m[3], m[4]
		switch {
		case m[5] != "":
			verb, mapping = "or ", m[5]
		case name == "":
			return ""
		case !slices.Contains(c.formats, name):
			section = c.connectorSection(name)
		case sink != "":
			section = "sinks.0." + name
		default:
			section = "source." + name
		}
		if words, ok := config.Arguments(c.flags, section, mapping); ok && section != "" {
			return strings.NewReplacer("set", "use", "Set", "Use").Replace(verb) + words
		}
		return ""
	})
}

func (c *console) valuesAsFlags(message string) string {
	return replace(valueMention, message, func(m []string) string {
		before, verb, name, value := m[1], m[2], m[3], m[4]
		path := pathOf(name)
		if section := c.connectorSection(name); verb != "" && section != "" && path == "" {
			path = section + "." + name
		} else if path == "" || !isChoice(value) || verb == "" && !strings.ContainsAny(name, "_.") && !slices.Contains([]string{"commit", "incremental", "mode"}, name) {
			return ""
		}
		words, ok := config.Arguments(c.flags, "", "{"+path+": "+value+"}")
		if !ok {
			return ""
		}
		if strings.HasPrefix(words, "--set ") && strings.HasPrefix(verb, "set ") {
			verb = "use "
		}
		return before + verb + words
	})
}

func isChoice(value string) bool {
	return slices.Contains(choices, value) || value != "" && strings.Trim(value, "0123456789") == ""
}

// pathOf returns the path of the job key that a message calls name, or "".
func pathOf(name string) string {
	keys := slices.Concat(config.JobOptions(), config.JobKeys())
	if slices.ContainsFunc(keys, func(o config.Option) bool { return o.Path == name }) {
		return name
	}
	for _, o := range keys {
		if _, last := config.SplitPath(o.Path); name == last && !strings.HasPrefix(o.Path, "source.columns.") {
			return o.Path
		}
	}
	return ""
}

func (c *console) nameFlags(message string) string {
	return replace(nameMention, message, func(m []string) string {
		for _, o := range config.JobOptions() {
			if m[2] != "" && o.Path == pathOf(m[2]) && !strings.HasPrefix(o.Name(), "no-") {
				return m[1] + "--" + o.Name() + m[3]
			}
		}
		return ""
	})
}

// flagsAsKeys rewrites a sequence of flags only if it can rewrite them all. It leaves a flag that is
// on the command line, where it would override the job file.
func (c *console) flagsAsKeys(message string) string {
	options := config.JobOptions()
	return replace(flagMention, message, func(m []string) string {
		var settings []string
		for _, flag := range strings.Split(m[2], "--")[1:] {
			name, next, _ := strings.Cut(strings.TrimSpace(flag), " ")
			i := slices.IndexFunc(options, func(o config.Option) bool { return o.Name() == name })
			f := c.flags.Lookup(name)
			if i < 0 || f == nil || f.Changed {
				return ""
			}
			key := strings.TrimPrefix(options[i].Path, "sinks.0.")
			switch {
			case f.NoOptDefVal != "":
				key += ": " + strconv.FormatBool(!strings.HasPrefix(name, "no-"))
			case isChoice(next):
				key += ":"
			case !slices.Contains([]string{"increase ", "raise ", "lower "}, m[1]):
				return ""
			}
			settings = append(settings, strings.TrimSpace(key+" "+next))
		}
		if settings == nil {
			return ""
		}
		return m[1] + strings.Join(settings, " and ")
	})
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
			if isURL && !sink.Rejects && (scheme == b.Scheme || slices.Contains(b.Aliases, scheme)) {
				c.connectors = append(c.connectors, "sinks."+strconv.Itoa(i)+"."+b.Name)
			}
		}
	}
}

// connectorSection returns the section of the job's connector that has this name or option, or ""
// unless there is exactly one.
func (c *console) connectorSection(name string) (found string) {
	for _, section := range c.connectors {
		if slices.ContainsFunc(c.backends, func(b stage.Backend) bool {
			return strings.HasSuffix(section, "."+b.Name) &&
				(name == b.Name || slices.ContainsFunc(b.Options, func(k setting.Key) bool { return k.Path == name }))
		}) {
			if found != "" {
				return ""
			}
			found = section
		}
	}
	return found
}
