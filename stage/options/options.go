// Package options reads the options of a backend's destinations: what a job has under the backend's name.
package options

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/clinkctl/clinkctl/internal/decode"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/secret"
	"github.com/clinkctl/clinkctl/setting"
)

// Option is an option of settings S: what it is called, where it belongs, and how it is read.
type Option[S any] struct {
	Name     string
	Help     string
	Shape    bool // it changes what is written, and not only how it gets there
	Read     Value[S]
	Resource setting.Resource // as in setting.Key
}

// Value is how the value of an option is read, and what it can be.
type Value[S any] struct {
	key  setting.Key             // without name and help
	read func(s *S, v any) error // its error goes on from "option NAME"
	show func(s *S) string       // the value in settings, "" for none; nil: its help says what the default is
}

// As is a value that is read in a way of its own. Errors go on from "option NAME".
func As[S any](takes setting.Kind, read func(s *S, v any) error) Value[S] {
	return Value[S]{key: setting.Key{Takes: []setting.Kind{takes}}, read: read}
}

// Known describes options, with what they are in settings where nothing is given.
func Known[S any](all []Option[S], absent S) []setting.Key {
	keys := make([]setting.Key, len(all))
	for i, o := range all {
		k := o.Read.key
		k.Path, k.Help, k.Resource = o.Name, o.Help, o.Resource
		if o.Read.show != nil {
			k.Default = o.Read.show(&absent)
		}
		keys[i] = k
	}
	return keys
}

// Read decodes the given options into settings. The error joins one *setting.OptionError for each
// invalid or unknown option.
func Read[S any](backend string, all []Option[S], given map[string]any, into *S) error {
	decoder := decode.NewOptions(backend, given)
	for _, o := range all {
		if v, set := decoder.Lookup(setting.Key{Path: o.Name}); set {
			err := o.Read.read(into, v)
			if text, ok := v.(string); ok && o.Resource == setting.File {
				err = cmp.Or(secret.CheckPath(text), err)
			}
			if err != nil {
				decoder.Report(o.Name, err)
			}
		}
	}
	return decoder.Err()
}

// Errorf returns a *setting.OptionError that reads "BACKEND option NAME ...". Use it for checks
// that span several options, so that the error is reported at the option's line in the job file.
func Errorf(backend, name, format string, args ...any) error {
	return &setting.OptionError{Owner: backend, Name: name, Err: advice.Errorf(format, args...)}
}

// Split parts options into those that say how a destination is reached and those that shape what is written.
func Split[S any](all []Option[S], given map[string]any) (reach, shape map[string]any) {
	reach, shape = map[string]any{}, map[string]any{}
	for _, o := range all {
		v, ok := given[o.Name]
		switch {
		case ok && o.Shape:
			shape[o.Name] = v
		case ok:
			reach[o.Name] = v
		}
	}
	return reach, shape
}

// Join is the opposite of Split.
func Join(reach, shape map[string]any) map[string]any {
	all := maps.Clone(reach)
	if all == nil {
		all = map[string]any{}
	}
	maps.Copy(all, shape)
	return all
}

// field returns a Value that stores the parsed option in a field of the settings.
func field[S any, T comparable](takes setting.Kind, to func(s *S) *T, parse decode.Parser[T]) Value[S] {
	value := As(takes, func(s *S, v any) error {
		parsed, err := parse(v)
		if err == nil {
			*to(s) = parsed
		}
		return err
	})
	value.show = func(s *S) string { return setting.Shown(*to(s)) }
	return value
}

// Text reads a non-empty string and validates it with check, which may be nil.
func Text[S any](to func(s *S) *string, check func(string) error) Value[S] {
	value := As(setting.Text, func(s *S, v any) error {
		if n, ok := v.(int); ok {
			v = strconv.Itoa(n)
		}
		text, err := decode.String(v)
		if err != nil {
			return err
		}
		*to(s) = text // even if invalid: checks that span options need to see that it is set
		return checkText(text, check)
	})
	value.show = func(s *S) string { return *to(s) }
	return value
}

func checkText(text string, check func(string) error) error {
	switch {
	case text == "":
		return errors.New("must not be an empty string")
	case check != nil:
		return check(text)
	}
	return nil
}

// Choice reads one of the given strings.
func Choice[S any](to func(s *S) *string, values ...string) Value[S] {
	value := field(setting.Text, to, decode.Choice(values...))
	value.key = setting.Key{Choices: values}
	return value
}

// Whole reads an integer from least to most, inclusive.
func Whole[S any](to func(s *S) *int, least, most int) Value[S] {
	value := field(setting.Whole, to, func(v any) (int, error) {
		n, err := decode.Int(int64(least), int64(most))(v)
		return int(n), err
	})
	value.key.Least, value.key.Most = int64(least), int64(most)
	return value
}

// Size reads a number of bytes.
func Size[S any](to func(s *S) *int64, parse func(v any) (int64, error)) Value[S] {
	value := field(setting.Size, to, parse)
	value.show = func(s *S) string { return setting.Shown(setting.Bytes(*to(s))) }
	return value
}

// Duration reads a positive duration.
func Duration[S any](to func(s *S) *time.Duration) Value[S] {
	return field(setting.Duration, to, func(v any) (time.Duration, error) {
		d, err := decode.Duration(v)
		if err == nil && d == 0 {
			err = decode.Mismatch("a duration above zero", v)
		}
		return d, err
	})
}

// Truth reads a boolean in any spelling that strconv.ParseBool accepts.
func Truth[S any](to func(s *S) *bool) Value[S] {
	return field(setting.Truth, to, func(v any) (bool, error) {
		if b, err := strconv.ParseBool(fmt.Sprint(v)); err == nil {
			v = b
		}
		return decode.Bool(v)
	})
}

// Pairs reads a list of name=value strings. A mapping would not do, because the job file loader
// lowercases keys.
func Pairs[S any](to func(s *S) *map[string]string, example string) Value[S] {
	want := "a list of name=value pairs such as " + example
	return As(setting.Pairs, func(s *S, v any) error {
		list, ok := v.([]any)
		if !ok {
			return decode.Mismatch(want, v)
		}
		out := map[string]string{}
		for _, item := range list {
			text, _ := item.(string)
			name, value, ok := strings.Cut(text, "=")
			if !ok || name == "" {
				return decode.Mismatch(want, item)
			}
			if _, twice := out[name]; twice {
				return fmt.Errorf("has %s twice; remove one", name)
			}
			out[name] = value
		}
		*to(s) = out
		return nil
	})
}

// Texts reads a non-empty list of strings and validates each with check, which may be nil.
func Texts[S any](to func(s *S) *[]string, check func(string) error) Value[S] {
	return As(setting.Texts, func(s *S, v any) error {
		if list, _ := v.([]any); len(list) == 0 {
			return decode.Mismatch("a list such as [a, b]", v)
		}
		texts, err := decode.Strings(v)
		if err != nil {
			return err
		}
		for _, text := range texts {
			if err := checkText(text, check); err != nil {
				return err
			}
		}
		*to(s) = texts
		return nil
	})
}

// ErrNoSize reports a size that is malformed or out of range.
var ErrNoSize = errors.New("invalid size")

// ParseSize parses a size from 1 to most bytes, written as 1048576 or 1MiB.
func ParseSize(v any, most int64) (int64, error) {
	n, err := decode.Size(1, most)(v)
	if err != nil {
		return 0, ErrNoSize
	}
	return n, nil
}

// CheckURL refuses what is no address of a server, and secrets in one: it is journaled.
func CheckURL(v string) error {
	u, err := url.Parse(v)
	switch {
	case err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https":
		return errors.New("is not a server URL; use https://host:port")
	case u.User != nil:
		return errors.New("must not contain a user or password, which would be journaled; put proxy credentials in HTTPS_PROXY")
	case u.RawQuery != "" || u.Fragment != "":
		return errors.New("must not have a query or fragment; use https://host:port")
	}
	return nil
}

// CheckReference refuses a secret that is written out: it would be journaled.
func CheckReference(v string) error { return secret.CheckReference(v) }

// Secret reads a secret from where a reference says that it is.
func Secret(reference string) ([]byte, error) { return secret.Read(reference) }
