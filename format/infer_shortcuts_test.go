package format

import (
	"math/rand/v2"
	"strconv"
	"testing"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/text/spelling"
)

func TestRoundsToAgreesWithPrinting(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	confirmed := 0
	for range 100_000 {
		places := 1 + random.IntN(18)
		number := strconv.AppendFloat(nil, random.Float64()*float64(uint64(1)<<random.IntN(50)), 'f', places, 64)
		if random.IntN(2) == 0 {
			number[len(number)-1] = byte('0' + random.IntN(10))
		}

		f, _ := strconv.ParseFloat(string(number), 64)
		if !roundsTo(f, number) {
			continue
		}
		confirmed++
		if printed := strconv.FormatFloat(f, 'f', places, 64); printed != string(number) {
			t.Fatalf("%s is printed as %s", number, printed)
		}
	}

	if confirmed < 10_000 {
		t.Errorf("only %d numbers were confirmed", confirmed)
	}
}

func TestParseInstantAgreesWithOtherSpellings(t *testing.T) {
	const alphabet = "0123456789:+-.,TtZz "
	valid := []string{"2026-11-30T01:02:03Z", "0001-01-01 23:59:59.123456-07:30", "9999-12-31T01:02:03.5+14:00", "2026-11-30 01:02:03.25-07"}
	for _, text := range valid {
		if _, ok := ParseInstant([]byte(text)); !ok {
			t.Errorf("%s is refused", text)
		}
	}

	random := rand.New(rand.NewPCG(1, 2))
	for range 200_000 {
		text := []byte(valid[random.IntN(len(valid))])
		for range 1 + random.IntN(3) {
			text[random.IntN(len(text))] = alphabet[random.IntN(len(alphabet))]
		}

		got, ok := ParseInstant(text)
		if !ok {
			continue
		}
		canonical, kind := spelling.Temporal(nil, text, false)
		if want, err := columnar.ParseTimestampTZ(canonical); kind != columnar.TimestampTZ || err != nil || got != want {
			t.Fatalf("%s: got %d, want %d of the kind %v, %v", text, got, want, kind, err)
		}
	}
}
