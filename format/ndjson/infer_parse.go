package ndjson

import (
	"bytes"
	"runtime"
	"sync"

	"github.com/clinkctl/clinkctl/format/jsontext"
)

// minPiece is the number of bytes that repay starting a goroutine.
const minPiece = 64 << 10

// piece is some lines of a chunk, parsed for the sampler.
type piece struct {
	text    []byte
	at      int64 // in the file
	objects []parsedObject
	members []jsontext.Entry // of all objects
	keys    []byte           // the memory of their keys
	err     error            // of the first line that is not a valid object
}

// parsedObject is a valid record of a piece.
type parsedObject struct {
	start    int // in the text
	from, to int // in the members
}

// parse divides a chunk among the cores. The result is valid until the next call.
func (p *sampler) parse(chunk []byte, at int64) []piece {
	n := max(1, min(runtime.GOMAXPROCS(0), len(chunk)/minPiece))
	for len(p.pieces) < n {
		p.pieces = append(p.pieces, piece{})
	}
	var group sync.WaitGroup
	for i := range n {
		end := len(chunk) / (n - i)
		end += bytes.IndexByte(chunk[end:], '\n') + 1
		p.pieces[i].text, p.pieces[i].at = chunk[:end], at
		chunk, at = chunk[end:], at+int64(end)
		group.Go(func() { p.pieces[i] = p.pieces[i].parsed(p.format) })
	}
	group.Wait()
	return p.pieces[:n]
}

// parsed works on a copy, so that the cores do not write to one cache line.
func (p piece) parsed(f Format) piece {
	p.objects, p.members, p.keys = p.objects[:0], p.members[:0], p.keys[:0]
	p.err = f.eachObject(p.text, p.at, func(s *jsontext.Scanner) fault {
		o := parsedObject{start: s.At, from: len(p.members)}
		s.NonFinite = true
		err := s.Each(func(e jsontext.Entry) fault {
			p.keys = append(p.keys, e.Key...)
			e.Key = p.keys[len(p.keys)-len(e.Key):]
			p.members = append(p.members, e)
			return nil
		})
		if err == nil {
			o.to = len(p.members)
			p.objects = append(p.objects, o)
		}
		return err
	})
	return p
}
