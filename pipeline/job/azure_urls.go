package job

import (
	"maps"
	"slices"

	"github.com/clinkctl/clinkctl/internal/names/location"
)

var hadoopAzureSchemes = []string{"abfs", "abfss", "wasb", "wasbs"}

// withAzureURLs returns the settings with each abfss:// URL of the source and the sinks replaced by an
// az:// URL and the options that its host implies.
func (d *decoding) withAzureURLs(settings map[string]any) map[string]any {
	settings = maps.Clone(settings)
	if source, ok := settings["source"].(map[string]any); ok {
		settings["source"] = d.withAzureURL(source, "source", "path")
	}

	if sinks, ok := settings["sinks"].([]any); ok {
		sinks = slices.Clone(sinks)
		for i, sink := range sinks {
			if values, ok := sink.(map[string]any); ok {
				sinks[i] = d.withAzureURL(values, sinkPath(i), "to")
			}
		}
		settings["sinks"] = sinks
	}
	return settings
}

// withAzureURL translates the setting name, which is one URL or a list, in the section at a path.
func (d *decoding) withAzureURL(values map[string]any, path, name string) map[string]any {
	given, isMapping := values["azure"].(map[string]any)
	if !isMapping && values["azure"] != nil {
		return values // decoding reports it
	}

	options := maps.Collect(maps.All(given))

	// The section has one set of options, so every URL must imply the same ones as the first.
	var first map[string]any
	translate := func(value any) any {
		url, _ := value.(string)
		to, implied, ok := location.Azure(url)
		switch {
		case !ok:
			return value
		case first == nil:
			first = implied
		case !maps.Equal(first, implied):
			d.problem(path+"."+name, "several paths must all be in one storage account; export the others separately")
		}
		return to
	}

	values = maps.Clone(values)
	if list, ok := values[name].([]any); ok {
		list = slices.Clone(list)
		for i := range list {
			list[i] = translate(list[i])
		}
		values[name] = list
	} else if values[name] != nil {
		values[name] = translate(values[name])
	}
	if first == nil {
		return values
	}

	// The implied options are only defaults, but the account must not contradict the URL.
	if account, ok := given["account"].(string); ok && account != first["account"] {
		d.problem(path+".azure.account", "is %s, but the URL names the account %s; remove the option", account, first["account"])
	}
	for option, value := range first {
		if options[option] == nil {
			options[option] = value
		}
	}
	values["azure"] = options
	return values
}
