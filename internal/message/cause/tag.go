package cause

// Tag returns err with its text unchanged, but so that errors.Is also finds the sentinels in it.
func Tag(err error, sentinels ...error) error { return &tagged{err, sentinels} }

type tagged struct {
	error
	sentinels []error
}

func (t *tagged) Unwrap() []error { return append([]error{t.error}, t.sentinels...) }
