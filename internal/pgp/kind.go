package pgp

import (
	"bytes"
	"io"

	"github.com/ProtonMail/go-crypto/openpgp/armor"
	openpgp "github.com/ProtonMail/go-crypto/openpgp/v2"
)

// SniffBytes is the length of the start of a file that IsEncrypted and CheckKind need.
const SniffBytes = 4096

// The types of packets that can start a message (RFC 9580, section 5).
const (
	passphrasePacket       = 3
	onePassSignaturePacket = 4
	compressedPacket       = 8
)

const askToEncrypt = "have the sender encrypt it to your public key"

// CheckKind returns a *format.DataError if a file starts as a kind of message that no private key reads.
func CheckKind(start []byte) error {
	if bytes.HasPrefix(bytes.TrimSpace(start), []byte(armorStart+"SIGNED MESSAGE")) {
		return notEncrypted(true)
	}

	packets := firstPackets(start)
	switch packetType(packets) {
	case passphrasePacket:
		if startsWithSessionKey(packets) {
			return invalid("the message is encrypted with a passphrase, as by gpg --symmetric, which is not supported", askToEncrypt)
		}
	case onePassSignaturePacket, compressedPacket:
		// Text can start with the same byte, so only what can be parsed counts.
		if details, err := openpgp.ReadMessage(bytes.NewReader(packets), openpgp.EntityList{}, nil, nil); err == nil {
			return notEncrypted(details.IsSigned)
		}
	}
	return nil
}

func notEncrypted(isSigned bool) error {
	if isSigned {
		return invalid("the message is signed, but not encrypted", askToEncrypt)
	}
	return invalid("the message is not encrypted", askToEncrypt)
}

// firstPackets returns the start of a message without its armor.
func firstPackets(start []byte) []byte {
	if !startsWithArmor(start) {
		return start
	}

	block, err := armor.Decode(bytes.NewReader(start))
	if err != nil {
		return nil
	}
	packets, _ := io.ReadAll(block.Body) // it is cut off
	return packets
}

// packetType returns the type in the first packet's header, or 0 if there is no header.
func packetType(packets []byte) byte {
	switch {
	case len(packets) == 0 || packets[0]&0x80 == 0:
		return 0
	case packets[0]&0x40 == 0: // the legacy format
		return packets[0] >> 2 & 0x0f
	}
	return packets[0] & 0x3f
}
