package xlsx

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"unicode"
	"unicode/utf8"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/text/textinput"
)

const (
	defaultSheet      = "Sheet1"
	maxSheetNameUnits = 31 // in UTF-16
)

// output holds the options that apply to writing.
type output struct {
	binary     format.BinaryText
	unlimited  bool     // see Temporary
	sourceOnly []string // the given options that apply only to reading

	compressors *sync.Pool // of *flate.Writer, for measuring parts, of which a partitioned export has many
}

// readOutput reads the options for writing. shared has the values of sharedOptions.
func readOutput(o *format.Options, shared map[string]any) output {
	out := output{binary: format.Base64, compressors: &sync.Pool{New: func() any { return newCompressor() }}}
	if shared["binary"] == string(format.Hex) {
		out.binary = format.Hex
	}

	_, hasNames := shared["header"].([]any)
	for _, name := range slices.Concat([]string{"merged"}, sharedOptions) {
		appliesToWriting := name == "binary" || name == "header" && !hasNames
		if o.Given(name) && !appliesToWriting {
			out.sourceOnly = append(out.sourceOnly, name)
		}
	}
	return out
}

// SourceOnly returns those of the given options that have no meaning for a sink.
func (f sheetFormat) SourceOnly() []string { return f.output.sourceOnly }

// CheckOutput fails if Excel does not allow the name of the sheet. A source's sheet may have any name.
func (f sheetFormat) CheckOutput() error {
	name := f.sheet
	isForbidden := func(r rune) bool { return strings.ContainsRune(`:\/?*[]`, r) || unicode.IsControl(r) }

	var problem string
	switch {
	case !utf8.ValidString(name) || strings.ContainsFunc(name, isForbidden):
		problem = `has a control character or one of : \ / ? * [ ]`
	case utf16Units([]byte(name)) > maxSheetNameUnits:
		problem = fmt.Sprintf("has more than %d characters", maxSheetNameUnits)
	case strings.Trim(name, "'") != name:
		problem = "starts or ends with an apostrophe"
	case strings.EqualFold(name, "History"):
		problem = "is reserved"
	default:
		return nil
	}

	example := advice.Option(textinput.Workbook, "sheet: Data").OfSink()
	return advice.Errorf("the sheet name %q %s, so Excel would not open the file; choose another, as with %s", name, problem, example)
}
