package s3_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/stage/s3/s3test"
)

// Stores that know less than AWS, or answer otherwise.

// A server that rejects the newer checksums gets Content-MD5, whatever the environment says to the SDK.
func TestChecksumsRejected(t *testing.T) {
	for _, status := range []int{http.StatusBadRequest, http.StatusNotImplemented} {
		t.Run(fmt.Sprint(status), func(t *testing.T) {
			w := newS3World(t)
			t.Setenv("AWS_REQUEST_CHECKSUM_CALCULATION", "when_supported")
			t.Setenv("AWS_RESPONSE_CHECKSUM_VALIDATION", "when_supported")
			w.set(s3test.RejectChecksums, s3test.On{Status: status})
			w.run("--key", "k").Exits(0, "")
			w.exactlyOnce()
			w.partsCarry("Content-MD5")
			for _, r := range w.store.Requests() {
				if strings.HasPrefix(r.Header.Get("X-Amz-Content-Sha256"), "STREAMING") || r.Header.Get("X-Amz-Trailer") != "" {
					t.Errorf("%s has a body in chunks", r.Verb)
				}
			}
		})
	}
}

// A checksum that was asked for and is rejected by one verb only is refused before anything is begun, with what to do.
func TestOneVerbRejectsChecksums(t *testing.T) {
	t.Parallel()
	for _, verb := range []s3test.Verb{s3test.CreateMultipartUpload, s3test.UploadPart} {
		for _, sum := range []string{"crc64nvme", "crc32c", "sha256"} {
			t.Run(fmt.Sprint(verb, sum), func(t *testing.T) {
				w := newS3World(t)
				w.Options["checksum"] = sum
				w.set(s3test.RejectChecksums, s3test.On{Verb: verb})
				w.run().Exits(64, "").Says("checksum: none")
				w.unset()
				w.shows(0, 0)
				w.Options["checksum"] = "none"
				w.run().Exits(0, "")
				w.exactlyOnce()
			})
		}
	}
}

// Checksums that are asked for go with every verb that has them, and the object shows them.
func TestChecksumsAreStrict(t *testing.T) {
	t.Parallel()
	for _, sum := range quick(4, []string{"crc64nvme", "none", "crc32c", "sha256"}) {
		t.Run(sum, func(t *testing.T) {
			w := newS3World(t)
			w.twoParts()
			w.Options["checksum"] = sum
			w.set(s3test.StrictChecksums, s3test.On{})
			w.set(s3test.UnaskedPartSums, s3test.On{})
			w.run().Exits(0, "")
			w.exactlyOnce()
			if n := w.store.Fired(s3test.StrictChecksums) + w.store.Fired(s3test.UnaskedPartSums); n > 0 {
				t.Errorf("%d requests were refused", n)
			}
		})
	}
}

// A store that takes checksums and keeps none: token and size are what proves.
func TestChecksumsIgnored(t *testing.T) {
	t.Parallel()
	w := newS3World(t)
	w.Options["checksum"] = "crc64nvme"
	w.set(s3test.IgnoreChecksums, s3test.On{})
	w.run().Exits(0, "")
	w.exactlyOnce()
	w.unset()
}

// A store that replaces though it is asked not to is refused: two processes could not be kept apart there.
func TestConditionIgnored(t *testing.T) {
	t.Parallel()
	w := newS3World(t)
	w.set(s3test.IgnoreIfNoneMatch, s3test.On{})
	w.run().Exits(64, "").Says("If-None-Match")
	w.unset()
	w.shows(0, 0)
}

// Where only completions ignore the condition, the look before finds what is there. It is not replaced.
func TestCompleteIgnoresCondition(t *testing.T) {
	t.Parallel()
	w := newS3World(t)
	w.set(s3test.IgnoreIfNoneMatch, s3test.On{Verb: s3test.CompleteMultipartUpload})
	w.decidedBut(s3test.CompleteMultipartUpload)
	key := prefix + "/" + w.FirstHandle().Name
	w.store.PutObject(bucket, key, []byte("foreign"), nil)
	w.resume().Exits(4, w.ResumeCommand()).Says("CONFLICT")
	if o, _ := w.store.Object(bucket, key); string(o.Data) != "foreign" {
		t.Error("the foreign object was replaced")
	}
	w.store.DeleteObject(bucket, key)
	w.resume().Exits(0, "")
	w.exactlyOnce()
}

// decidedBut is decided, with the switches that are on.
func (w *s3World) decidedBut(verb s3test.Verb) {
	w.T.Helper()
	w.set(s3test.DropRequest, s3test.On{Verb: verb})
	w.run().Exits(3, w.ResumeCommand())
	w.store.Unset(s3test.DropRequest)
	w.AssertOutstanding(2)
}

// Conditions are answered with other codes than 412, or are not known at all.
func TestOddAnswersToConditions(t *testing.T) {
	t.Parallel()
	t.Run("409 of a completion", func(t *testing.T) {
		w := newS3World(t)
		w.set(s3test.ConditionalConflict, s3test.On{Verb: s3test.CompleteMultipartUpload})
		w.needsOperator(w.run()).Says("ConditionalRequestConflict")
		w.shows(0, 2)
		w.unset()
		w.resume().Exits(0, "")
		w.exactlyOnce()
	})
	t.Run("409 of a note", func(t *testing.T) {
		w := newS3World(t)
		w.set(s3test.ConditionalConflict, s3test.On{Verb: s3test.PutObject, Times: 1})
		w.run().Exits(0, "")
		w.unset()
		w.exactlyOnce()
	})
	t.Run("501 of a completion", func(t *testing.T) {
		w := newS3World(t)
		w.set(s3test.Unsupported, s3test.On{Verb: s3test.CompleteMultipartUpload, Times: 1})
		w.run().Exits(0, "") // without a condition, once the look before has shown that the key is free
		w.unset()
		w.exactlyOnce()
	})
	t.Run("501 of a note", func(t *testing.T) {
		w := newS3World(t)
		w.set(s3test.Unsupported, s3test.On{Verb: s3test.PutObject})
		w.run().Exits(64, "").Says("does not support conditional writes")
		w.unset()
		w.shows(0, 0)
	})
}

// ETags are the store's own: no run depends on what they are made of.
func TestETags(t *testing.T) {
	t.Parallel()
	for _, sw := range quick(2, []s3test.Switch{s3test.OpaqueETag, s3test.PlainETag}) {
		t.Run(string(sw), func(t *testing.T) {
			w := newS3World(t)
			w.twoParts() // a little over 5 MiB
			w.set(sw, s3test.On{})
			w.set(s3test.DropReplyAfter, s3test.On{Verb: s3test.CompleteMultipartUpload, Times: 1})
			w.run("--key", "k").Exits(0, "")
			w.exactlyOnce()
			w.unset()
		})
	}
}

func TestAutoChecksumUsesCRCOnlyIfVerified(t *testing.T) {
	t.Parallel()
	for sw, header := range map[s3test.Switch]string{
		s3test.UnaskedPartSums: "X-Amz-Checksum-Crc32", s3test.IgnoreChecksums: "Content-MD5", s3test.StrictChecksums: "Content-MD5",
	} {
		w := newS3World(t)
		w.set(sw, s3test.On{})
		w.run().Exits(0, "")
		w.exactlyOnce()
		w.partsCarry(header)
	}
}

// partsCarry checks that every part of every output file was sent with a header.
func (w *s3World) partsCarry(header string) {
	w.T.Helper()
	for _, r := range w.store.Requests(s3test.UploadPart) {
		if strings.Contains(r.Key, "/sub0-") && r.Header.Get(header) == "" {
			w.T.Errorf("a part of %s has no %s", r.Key, header)
		}
	}
}
