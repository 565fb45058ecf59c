package format

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/text/spelling"
)

// sampleOf returns the sample of a CSV column whose values are separated by |.
func sampleOf(column string) (*columnar.Sample, columnar.Type) {
	var tally Tally
	for value := range strings.SplitSeq(column, "|") {
		tally.Add([]byte(value))
	}
	return tally.Sample(true), tally.Type()
}

// suggested returns the declarations that a sample suggests.
func suggested(s *columnar.Sample) string {
	if s.Declare == nil {
		return s.Warning.String()
	}

	declaration := strings.TrimSpace(s.Declare.String() + " " + s.DeclareOptions)
	if s.OtherOptions != "" {
		declaration += " or " + s.OtherOptions
	}
	return declaration
}

var optionName = regexp.MustCompile(` (format|decimal|thousands)=`)

// readAs reads a value as a decoder does for a declaration.
func readAs(t columnar.Type, options, value string) (err error) {
	var n columnar.Notation
	fields := map[string]*string{"format": &n.Format, "decimal": &n.Decimal, "thousands": &n.Thousands}
	values := optionName.Split(" "+options, -1)
	for i, name := range optionName.FindAllStringSubmatch(" "+options, -1) {
		*fields[name[1]] = values[i+1]
	}

	text := []byte(value)
	if options != "" {
		if text, err = spelling.Apply(nil, &n, t.Kind, text, "."); err != nil {
			return err
		}
	}
	return spelling.Parse(new(columnar.Vector), t, text)
}

func checkReadsAll(s *columnar.Sample, column string) error {
	if s.Declare.Kind == columnar.String {
		return nil
	}

	readings := []string{s.DeclareOptions}
	if s.OtherOptions != "" {
		readings = append(readings, s.OtherOptions)
	}

	for _, options := range readings {
		for value := range strings.SplitSeq(column, "|") {
			if err := readAs(*s.Declare, options, value); err != nil {
				return fmt.Errorf("%s %s: %q %w", s.Declare, options, value, err)
			}
		}
	}
	return nil
}

func TestFormsGetADeclaration(t *testing.T) {
	const money = "decimal(38,9) "
	many := func(value string) string { return strings.Repeat(value+"|", 500) }

	for column, want := range map[string]string{
		"1 234,50|20,25":               money + "decimal=,",
		"1\u00a0234,50|1\u202f000|7":   money + "decimal=,",
		"20.25|-1 234.50":              money + "decimal=.",
		"1 234|999|12 000":             "int64 decimal=.",
		"120 000|250 000":              "int64 decimal=.",
		"1 234|3.0":                    money + "decimal=.",
		"1'234.50|5":                   money + "decimal=. thousands='",
		"1’234|5":                      "int64 decimal=. thousands=’",
		"99 999 999 999 999 999 999|1": "decimal(38,0) decimal=.",
		many("20,25") + "1 234,50":     money + "decimal=,",

		"$12.50|-$1,200.00|($3.00)|0": money + "format=$%n decimal=. thousands=,",
		"$12|$7":                      money + "format=$%n decimal=.",
		"12,50 €|1.200,00\u00a0€":     money + "format=%n € decimal=, thousands=.",
		"12,50 €|1 200,00 €":          money + "format=%n € decimal=,",
		"CHF 1'200.50":                money + "format=CHF %n decimal=. thousands='",
		"R$ 5,00":                     money + "format=R$%n decimal=, thousands=.",
		"₹1,23,456.00":                money + "format=₹%n decimal=. thousands=,",
		"$1,200|$5":                   money + "format=$%n decimal=. thousands=, or format=$%n decimal=, thousands=.",
		"1.200 €":                     money + "format=%n € decimal=, thousands=. or format=%n € decimal=. thousands=,",
		many("$1,200") + "$1.50":      money + "format=$%n decimal=. thousands=,",
		many("$1") + "$0.0000000001":  "decimal(38,10) format=$%n decimal=. thousands=,",

		"9/20/09|10/1/09":           "date format=%m/%d/%y",
		"3/4/09":                    "date format=%d/%m/%y or format=%m/%d/%y",
		"20.09.99":                  "date format=%d.%m.%y",
		"99-12-31":                  "date format=%y-%m-%d",
		"20-SEP-09":                 "date format=%d-%b-%y",
		"9/20/09 1:05 PM":           "timestamp format=%m/%d/%y %I:%M %p",
		many("3/4/09") + "13/4/09":  "date format=%d/%m/%y",
		"999|1e3|1200|2e3":          "decimal(38,0)",
		"12E+3|15e-3":               "decimal(38,9)",
		"1e3|NaN|2":                 "float64",
		many("$1.50") + "€2.50":     "string",
		many("$1.50") + "free":      "string",
		many("9/20/09") + "2/30/09": "string",
	} {
		s, inferred := sampleOf(column)
		name := column[max(0, len(column)-40):]
		if got := suggested(s); got != want || inferred.Kind != columnar.String {
			t.Errorf("%q is %s, and suggests %q, want %q", name, inferred, got, want)
		} else if err := checkReadsAll(s, column); err != nil {
			t.Errorf("%q: %v", name, err)
		}
	}
}

func TestCodesGetNoWarning(t *testing.T) {
	for _, column := range []string{
		"555 123 456|601 234 567", "555 123 456|48 601 234 567|601234567", "+1 555 123 456", "030 123 456", "555 1234", "06 12 34 56 78",
		"(555) 123-4567", "123 456|654 321", "114 55", "4111 1111 1111 1111", "5'11", "10 Main St", "192.168.100.200",
		"1.2.10", "1.2.10|10.11.12", "10.11.12", "3-4-12", "20-00-00|40-47-84", "12 10 11", "25/03/26|03/25/26",
		"1e3a|12e45", "12e45|99e12", "1e3|a1b|2f0", "1E1|2E3", "0e12|1e99",
		"CAD100|CAD200", "PHP 8.1", "$1.50|€2.50", "$1|A$2|$3|A$4", "$HOME", "$2a$10$N9qo8", "$5 off", "$1-$5",
	} {
		if s, _ := sampleOf(column); !s.Warning.IsZero() {
			t.Errorf("%q: %s", column, s.Warning)
		}
	}
}

func TestFormWarningsNameWhatElseIsNeeded(t *testing.T) {
	for column, want := range map[string]string{
		"$1.50|N/A|-": `null: ["", "N/A", "-"]`,
		"10/11/12":    "with the year first, the format is %y/%m/%d",
	} {
		if s, _ := sampleOf(column); !strings.Contains(s.Warning.String(), want) {
			t.Errorf("%q: %s", column, s.Warning)
		}
	}
}

func TestSuggestedFormReadsEveryValue(t *testing.T) {
	pick := func(t *rapid.T, words string) string {
		return rapid.SampledFrom(strings.Split(words, "|")).Draw(t, "part")
	}

	rapid.Check(t, func(t *rapid.T) {
		var values []string
		for range rapid.IntRange(1, 4).Draw(t, "values") {
			values = append(values, pick(t, "|||||-|$|$|-$|($|$-|€")+pick(t, "1|12|123|0|1234")+pick(t, "||| 234|,234|.234|'234|\u00a0234|,23,456")+
				pick(t, "||||.5|,5|.000|,000|e3")+pick(t, "||||||| €| |)"))
		}
		column := strings.Join(values, "|")

		var tally Tally
		for _, value := range values {
			tally.Add([]byte(value))
		}
		s := &columnar.Sample{Extent: tally.Census.Extent()}
		if _, ok := tally.formWarning(s, true); ok {
			if err := checkReadsAll(s, column); err != nil {
				t.Fatalf("%q: %v", column, err)
			}
		}
	})
}
