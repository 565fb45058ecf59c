// Package delta describes a text by its differences from a similar one, the base.
//
//	delta = step*
//	step  = count byte{count} offset length
//
// A step adds its own bytes to the text, and then length bytes of the base from offset on. The numbers
// are unsigned varints.
package delta

import (
	"bytes"
	"encoding/binary"
	"errors"
)

// minCopy is the length below which bytes are cheaper to repeat than to refer to.
const minCopy = 16

// Encode returns the delta that turns base into text, in linear time. It is correct for any bytes, and
// small for JSON in which few objects have changed.
func Encode(base, text []byte) []byte {
	offsets := indexPieces(base)

	var delta []byte
	written := 0 // the steps so far produce text[:written]
	for at := 0; at < len(text); {
		piece := firstPiece(text[at:])
		offset, found := offsets[string(piece)]
		if !found {
			at += len(piece)
			continue
		}

		// Extend the match in both directions.
		before := commonSuffix(base[:offset], text[written:at])
		after := commonPrefix(base[offset:], text[at:])
		delta = appendStep(delta, text[written:at-before], offset-before, before+after)
		at += after
		written = at
	}
	return appendStep(delta, text[written:], 0, 0)
}

// indexPieces returns the offsets of the pieces that occur once in base. A repeated piece, such as a
// common column, would not show which part of the base a text resembles.
func indexPieces(base []byte) map[string]int {
	const repeated = -1
	offsets := map[string]int{}
	shared := string(base) // the keys are parts of this one copy
	for at := 0; at < len(base); {
		piece := shared[at : at+len(firstPiece(base[at:]))]
		if _, seen := offsets[piece]; seen {
			offsets[piece] = repeated
		} else if len(piece) >= minCopy {
			offsets[piece] = at
		}
		at += len(piece)
	}

	for piece, offset := range offsets {
		if offset == repeated {
			delete(offsets, piece)
		}
	}
	return offsets
}

// firstPiece returns text up to and including its first opening brace. These boundaries depend only on
// the content, so an insertion does not move those that follow it.
func firstPiece(text []byte) []byte {
	if i := bytes.IndexByte(text, '{'); i >= 0 {
		return text[:i+1]
	}
	return text
}

func commonPrefix(a, b []byte) (n int) {
	for n < len(a) && n < len(b) && a[n] == b[n] {
		n++
	}
	return n
}

func commonSuffix(a, b []byte) (n int) {
	for n < len(a) && n < len(b) && a[len(a)-1-n] == b[len(b)-1-n] {
		n++
	}
	return n
}

func appendStep(delta, literal []byte, offset, length int) []byte {
	delta = binary.AppendUvarint(delta, uint64(len(literal)))
	delta = append(delta, literal...)
	delta = binary.AppendUvarint(delta, uint64(offset))
	return binary.AppendUvarint(delta, uint64(length))
}

var errInvalid = errors.New("the delta does not fit its base")

// Apply returns the text that a delta describes.
func Apply(base, delta []byte) ([]byte, error) {
	var parts [][]byte
	steps := bytes.NewBuffer(delta)
	for steps.Len() > 0 {
		count, err := binary.ReadUvarint(steps)
		if err != nil || count > uint64(steps.Len()) {
			return nil, errInvalid
		}
		literal := steps.Next(int(count))

		offset, err := binary.ReadUvarint(steps)
		if err != nil || offset > uint64(len(base)) {
			return nil, errInvalid
		}
		length, err := binary.ReadUvarint(steps)
		if err != nil || length > uint64(len(base))-offset {
			return nil, errInvalid
		}

		parts = append(parts, literal, base[offset:offset+length])
	}
	return bytes.Join(parts, nil), nil
}
