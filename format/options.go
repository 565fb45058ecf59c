package format

import (
	"errors"
	"fmt"

	"github.com/clinkctl/clinkctl/internal/decode"
	"github.com/clinkctl/clinkctl/setting"
)

// Options decodes a format's options. Each getter declares an option with its help text and returns
// the default if the value is missing or invalid. Err then reports all invalid and unknown options.
type Options struct{ decoder *decode.Options }

// ReadOptions starts decoding the options of the named format. given may be nil.
func ReadOptions(format string, given map[string]any) *Options {
	return &Options{decode.NewOptions(format, given)}
}

// Known returns the options declared so far.
func (o *Options) Known() []setting.Key { return o.decoder.Keys }

// String returns a string option.
func (o *Options) String(name, help, fallback string) string {
	k := setting.Key{Path: name, Help: help, Takes: []setting.Kind{setting.Text}, Default: fallback}
	return decode.Get(&o.decoder.Mapping, k, fallback, decode.String)
}

// Choice returns one of values. The first is the default.
func (o *Options) Choice(name, help string, values ...string) string {
	k := setting.Key{Path: name, Help: help, Choices: values, Default: values[0]}
	return decode.Get(&o.decoder.Mapping, k, values[0], decode.Choice(values...))
}

// Said is like Choice but returns "" if the option is not set, so the caller can pick the default.
func (o *Options) Said(name, help string, values ...string) string {
	if _, set := o.decoder.Lookup(setting.Key{Path: name, Help: help, Choices: values}); !set {
		return ""
	}
	return o.Choice(name, help, values...)
}

// Bool returns a boolean option. It is false if unset or null.
func (o *Options) Bool(name, help string) bool {
	k := setting.Key{Path: name, Help: help, Takes: []setting.Kind{setting.Truth}, Default: "false"}
	return o.Take(k) != nil && decode.Get(&o.decoder.Mapping, k, false, decode.Bool)
}

// Whole returns an integer option from least to most, inclusive.
func (o *Options) Whole(name, help string, fallback, least, most int64) int64 {
	k := setting.Key{Path: name, Help: help, Takes: []setting.Kind{setting.Whole},
		Default: fmt.Sprint(fallback), Least: least, Most: most}
	return decode.Get(&o.decoder.Mapping, k, fallback, decode.Int(least, most))
}

// Size is like Whole for a number of bytes, written as 1048576 or 1MiB.
func (o *Options) Size(name, help string, fallback, least, most int64) int64 {
	k := setting.Key{Path: name, Help: help, Takes: []setting.Kind{setting.Size},
		Default: setting.Bytes(fallback).String(), Least: least, Most: most}
	return decode.Get(&o.decoder.Mapping, k, fallback, decode.Size(least, most))
}

// Texts returns an option that is a string or a list of strings, or nil if it is not set.
func (o *Options) Texts(name, help string) []string {
	k := setting.Key{Path: name, Help: help, Takes: []setting.Kind{setting.Text, setting.Texts}}
	return decode.Get(&o.decoder.Mapping, k, nil, decode.Strings)
}

// Take declares an option and returns its raw value, or nil if it is not set.
func (o *Options) Take(k setting.Key) any {
	v, _ := o.decoder.Lookup(k)
	return v
}

// Given reports whether an option is set.
func (o *Options) Given(name string) bool {
	_, ok := o.decoder.Values[name]
	return ok
}

// Refuse records an error. reason continues the sentence "csv option NAME ...".
func (o *Options) Refuse(name, reason string) { o.decoder.Report(name, errors.New(reason)) }

// Err joins one *setting.OptionError for each invalid or unknown option. Call it once, last.
func (o *Options) Err() error { return o.decoder.Err() }
