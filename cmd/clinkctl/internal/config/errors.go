package config

import (
	"strings"

	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/redact"
)

// UsageError is an invalid command line (exit code 64).
type UsageError struct{ error }

// Error returns the message without passwords.
func (e UsageError) Error() string { return redact.Passwords(e.error.Error()) }

// Unwrap returns the cause.
func (e UsageError) Unwrap() error { return e.error }

// UsageErrorf formats a UsageError, as fmt.Errorf does.
func UsageErrorf(text string, args ...any) error { return UsageError{advice.Errorf(text, args...)} }

// InvalidChoice returns the error for an option whose value is not one of values.
func InvalidChoice(o Option, value string, values ...string) error {
	return UsageErrorf("--%s must be one of %s, got %q", o.Name(), strings.Join(values, ", "), value)
}
