package decode

import (
	"errors"

	"github.com/clinkctl/clinkctl/setting"
)

// Options is a Mapping that collects its errors as *setting.OptionError values.
type Options struct {
	Mapping
	errs []error
}

// NewOptions starts decoding the options of the format or backend called owner.
func NewOptions(owner string, values map[string]any) *Options {
	o := &Options{}
	o.Values = values
	o.Report = func(name string, err error) {
		o.errs = append(o.errs, &setting.OptionError{Owner: owner, Name: name, Err: err})
	}
	return o
}

// Err joins all errors, including one for each unknown option. Call it once, after the last key.
func (o *Options) Err() error {
	for _, name := range o.Unknown() {
		o.Report(name, errors.New("is unknown"+Alternatives(o.Names())))
	}
	return errors.Join(o.errs...)
}
