//go:build linux

package compat

import (
	"strings"
	"testing"
	"time"

	"github.com/ProtonMail/go-crypto/openpgp/packet"
	openpgp "github.com/ProtonMail/go-crypto/openpgp/v2"
)

const encryptedJob = "source: {path: in.csv}\nsinks: [{to: out/, pgp: {encrypt_to: test.key}}]\ncheckpoint: {rows: 2}\n"

// writeKey writes a new OpenPGP key to test.key. It is dated in the past, so that any clock accepts it.
func (w *workspace) writeKey() {
	config := &packet.Config{Algorithm: packet.PubKeyAlgoEdDSA, Time: func() time.Time { return time.Date(2020, 1, 1, 0, 0, 0, 0, time.UTC) }}
	key, err := openpgp.NewEntity("test", "", "", config)
	check(w.t, err)

	var file strings.Builder
	check(w.t, key.SerializePrivateWithoutSigning(&file, nil))
	w.write("test.key", file.String())
}

func TestEncryptedExport(t *testing.T) {
	eachRelease(t, fifth, func(t *testing.T, release string) {
		ways := map[string]string{"resume": "resume", "lost state": retryWithLostState}
		finishing(t, release, "encrypted-half-published", ways, func(w *workspace, finish string) {
			w.ok(finish)
			w.ok("run --from out/*.csv.pgp --set source.pgp.decrypt_with=test.key --to rows.csv --name read-back")
			w.requireRange(strings.Fields(w.read("rows.csv"))[1:], 1, 8)
		})
	})
}
