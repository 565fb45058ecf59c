package runstate

import (
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"io"
	"time"
)

// Token names one run, for ever. It is the UTC second in which the run began, the 4096th part of that second, and 20 random bits,
// written so that tokens sort by time: 20261130t013000z7f3a9c1e. Of two runs the one with the greater token is the later one.
type Token string

const (
	tokenTime = "20060102t150405z"
	partBits  = 12 // that tell the part of the second
)

// NewToken makes a token. random must give bytes that no other run gets.
func NewToken(now time.Time, random io.Reader) (Token, error) {
	var b [4]byte
	if _, err := io.ReadFull(random, b[:]); err != nil {
		return "", fmt.Errorf("generate a run ID: %w", err)
	}
	part := uint32(int64(now.Nanosecond()) << partBits / int64(time.Second))
	binary.BigEndian.PutUint32(b[:], part<<(32-partBits)|binary.BigEndian.Uint32(b[:])<<partBits>>partBits)
	return Token(now.UTC().Format(tokenTime) + hex.EncodeToString(b[:])), nil
}

// ParseToken reads a token, and nothing that merely looks like one.
func ParseToken(s string) (Token, error) {
	if len(s) == len(tokenTime)+8 && lowerHex(s[len(tokenTime):]) {
		at, err := time.Parse(tokenTime, s[:len(tokenTime)])
		if err == nil && at.Format(tokenTime) == s[:len(tokenTime)] {
			return Token(s), nil
		}
	}
	return "", fmt.Errorf("%q is not a run ID (such as 20261130t013000z7f3a9c1e)", s)
}

// Began is the second in which the run of a valid token began.
func (t Token) Began() time.Time {
	at, _ := time.Parse(tokenTime, string(t[:min(len(t), len(tokenTime))])) // zero for what no ParseToken let through
	return at
}

func lowerHex(s string) bool {
	for _, c := range []byte(s) {
		if (c < '0' || c > '9') && (c < 'a' || c > 'f') {
			return false
		}
	}
	return true
}
