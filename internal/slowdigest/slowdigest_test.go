package slowdigest

import "testing"

// The digest was computed with Python's hashlib.
func TestStoredDigestStillMatches(t *testing.T) {
	const stored = "pbkdf2-sha256:5e8c9902207afaeb7120430c585a445f:380fbce29879f2ebd4416529f20ae0e4"
	if got := Of("pepper", "job"); got != stored {
		t.Errorf("got %s, want %s", got, stored)
	}
	if !Matches("pepper", stored) || Matches("Pepper", stored) {
		t.Error("the digest must match its secret, and no other")
	}
	if Of("pepper", "other job") == stored {
		t.Error("the context does not change the digest")
	}
}
