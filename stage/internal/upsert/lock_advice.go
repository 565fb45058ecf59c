package upsert

import "github.com/clinkctl/clinkctl/internal/message/advice"

// LongerLockTimeout returns the setting to suggest after a backend's wait for a lock has timed out.
func LongerLockTimeout(backend string) advice.Setting {
	return advice.ConnectorValue(backend, "lock_timeout", "10m")
}

// LockAdvice returns the remedy for an error about another transaction's lock.
func LockAdvice(backend string) advice.Text {
	return advice.Textf("retry when the other transaction has ended, or wait longer, for example with %s", LongerLockTimeout(backend))
}
