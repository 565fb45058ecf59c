package webhdfs

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"testing"
	"testing/iotest"
	"testing/synctest"
)

// TestBody sends what is written in pieces of many sizes, by WriteTo and by Read.
func TestBody(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for _, size := range []int{0, 1, bodyBuffer - 1, bodyBuffer, bodyBuffer + 1, 4 * bodyBuffer, 30*bodyBuffer + 7} {
		want := make([]byte, size)
		for i := range want {
			want[i] = byte(random.Uint32())
		}
		for name, send := range map[string]func(b *body) ([]byte, error){
			"WriteTo": func(b *body) ([]byte, error) {
				var got bytes.Buffer
				_, err := b.WriteTo(&got)
				return got.Bytes(), err
			},
			"Read": func(b *body) ([]byte, error) { return io.ReadAll(iotest.HalfReader(struct{ io.Reader }{b})) },
		} {
			b := newBody()
			written := make(chan error, 1)
			go func() {
				for p := want; len(p) > 0; {
					n := min(1+random.IntN(3*bodyBuffer), len(p))
					if _, err := b.Write(p[:n]); err != nil {
						written <- err
						return
					}
					p = p[n:]
				}
				b.Finish()
				written <- nil
			}()
			got, err := send(b)
			if err := errors.Join(err, <-written); err != nil || !bytes.Equal(got, want) || !b.whole.Load() {
				t.Errorf("%s of %d bytes: %d bytes, %v", name, size, len(got), err)
			}
		}
	}
}

// TestBodyWaits takes small pieces before anybody sends, and of large ones each when the one before it was sent.
func TestBodyWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBody()
		written := 0
		go func() {
			for _, size := range []int{bodyBuffer / 2, bodyBuffer / 2, bodyBuffer + 1, bodyBuffer + 1} {
				if _, err := b.Write(make([]byte, size)); err != nil {
					return
				}
				written++
			}
		}()
		synctest.Wait()
		if written != 2 {
			t.Errorf("%d pieces are written before anybody sends", written)
		}
		if n, err := io.ReadFull(b, make([]byte, 2*bodyBuffer)); n != 2*bodyBuffer || err != nil {
			t.Fatal(n, err)
		}
		synctest.Wait()
		if written != 2 {
			t.Errorf("%d pieces are written, and the last byte of one is not sent", written)
		}
		if n, err := b.Read(make([]byte, 2)); n != 1 || err != nil {
			t.Fatal(n, err)
		}
		synctest.Wait()
		if written != 3 {
			t.Errorf("%d pieces are written when one after the small ones is sent", written)
		}
		if err := b.Close(); err != nil {
			t.Fatal(err)
		}
		synctest.Wait() // the writer ends
		if _, err := b.WriteTo(io.Discard); !errors.Is(err, errBodyEnded) || b.whole.Load() {
			t.Errorf("after the end: %v", err)
		}
	})
}

// TestBodyEndsWhileSent: what was written belongs to the writer again when Write returns, also where nobody wants it any more.
func TestBodyEndsWhileSent(t *testing.T) {
	const reused = 0xff
	for range 200 {
		b, sent := newBody(), make(chan struct{})
		var received bytes.Buffer
		go func() {
			defer close(sent)
			_, _ = b.WriteTo(&received) // whether it ends before or after Close is chance
		}()
		go func() { _ = b.Close() }() // is always nil

		p := make([]byte, 2*bodyBuffer)
		var err error
		for err == nil {
			clear(p)
			_, err = b.Write(p)
			p[0], p[len(p)-1] = reused, reused
		}
		<-sent

		if !errors.Is(err, errBodyEnded) || b.whole.Load() {
			t.Fatalf("the writer got %v", err)
		}
		if bytes.IndexByte(received.Bytes(), reused) >= 0 {
			t.Fatal("a buffer was sent after Write had returned it")
		}
	}
}
