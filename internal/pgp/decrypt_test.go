package pgp

import (
	"bytes"
	"io"
	"slices"
	"testing"
	"time"

	"github.com/ProtonMail/go-crypto/openpgp/armor"
	"github.com/ProtonMail/go-crypto/openpgp/packet"
	openpgp "github.com/ProtonMail/go-crypto/openpgp/v2"
)

func TestBinaryMessageBeforeArmoredIsNotSkipped(t *testing.T) {
	key, err := openpgp.NewEntity("ours", "", "", &packet.Config{Algorithm: packet.PubKeyAlgoEdDSA})
	if err != nil {
		t.Fatal(err)
	}
	var ring bytes.Buffer
	if err := key.SerializePrivateWithoutSigning(&ring, nil); err != nil {
		t.Fatal(err)
	}
	decrypt := func(file []byte) ([]byte, error) {
		r, err := (&Decrypter{own: ring.Bytes()}).NewReader(bytes.NewReader(file), time.Now())
		if err != nil {
			return nil, err
		}
		return io.ReadAll(r)
	}
	binary, armored := encrypt(t, key, "first", false), encrypt(t, key, "second", true)
	for want, file := range map[string][]byte{"first": binary, "second": armored} {
		if got, err := decrypt(file); err != nil || string(got) != want {
			t.Errorf("one message: got %q, %v; want %q", got, err, want)
		}
	}
	if got, err := decrypt(slices.Concat(binary, []byte("\n"), armored)); err == nil {
		t.Errorf("two messages: got %q, want an error", got)
	}
	if got, err := decrypt(slices.Concat([]byte("1,a row\n"), armored)); err == nil {
		t.Errorf("text before a message: got %q, want an error", got)
	}
}

func encrypt(t *testing.T, to *openpgp.Entity, text string, armored bool) []byte {
	t.Helper()
	var file bytes.Buffer
	w, err := openpgp.Encrypt(&file, []*openpgp.Entity{to}, nil, nil, nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	writeAndClose(t, w, []byte(text))
	if !armored {
		return file.Bytes()
	}
	var encoded bytes.Buffer
	w, err = armor.Encode(&encoded, messageType, nil)
	if err != nil {
		t.Fatal(err)
	}
	writeAndClose(t, w, file.Bytes())
	return encoded.Bytes()
}

func writeAndClose(t *testing.T, w io.WriteCloser, data []byte) {
	t.Helper()
	if _, err := w.Write(data); err != nil {
		t.Fatal(err)
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
}
