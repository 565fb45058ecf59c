package plan

import (
	"errors"
	"strings"
	"unicode/utf8"
)

// MaxBookmark is the greatest length of a bookmark, in bytes. Every commit record holds two.
const MaxBookmark = 16 << 10

// Bookmarks reports whether the source's command keeps the job's position.
func (p Plan) Bookmarks() bool { return p.Incremental != nil && p.Incremental.Bookmark }

// CheckBookmark returns an error, which continues a sentence about it, unless text can be a bookmark.
func CheckBookmark(text string) error {
	switch {
	case len(text) > MaxBookmark:
		return errors.New("is longer than 16 KiB; keep only what the next run needs, such as a time or an ID")
	case !utf8.ValidString(text) || strings.Contains(text, "\x00"):
		return errors.New("is not UTF-8 text, or has a NUL byte; encode it, for example in Base64")
	}
	return nil
}
