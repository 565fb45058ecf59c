package sshlogin

import (
	"errors"
	"regexp"
	"strings"

	"github.com/clinkctl/clinkctl/internal/names/location"
)

// These validate options. Their errors continue a sentence that starts with the option's name.

var (
	fingerprints = regexp.MustCompile(`^(SHA256:[A-Za-z0-9+/]{43}=?(, *|$))+$`)
	variable     = regexp.MustCompile(`^env:\w+$`)
)

// CheckHostKey validates Login.HostKey.
func CheckHostKey(text string) error {
	if !fingerprints.MatchString(text) {
		return errors.New("must be a fingerprint as ssh-keygen -l prints it: SHA256: and 43 characters")
	}
	return nil
}

// CheckPath validates the name of a file.
func CheckPath(name string) error {
	switch {
	case strings.HasPrefix(name, "~"):
		return errors.New("starts with ~, which is not expanded; use the full path")
	case strings.ContainsAny(name, "{}"):
		return errors.New("cannot use variables; use a fixed path")
	}
	return location.Check(name)
}

// CheckKey validates Login.KeyFile.
func CheckKey(name string) error {
	if !IsVariable(name) {
		return CheckPath(name)
	}
	if !variable.MatchString(name) {
		return errors.New("must have a variable's name after env:, not its value")
	}
	return nil
}

// IsVariable reports whether a reference names an environment variable.
func IsVariable(reference string) bool { return strings.HasPrefix(reference, "env:") }
