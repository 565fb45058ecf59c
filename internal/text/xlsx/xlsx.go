// Package xlsx reads and writes a sheet of an Office Open XML workbook (ECMA-376, part 1, section 18).
//
// The reader converts the sheet to CSV with one line per row, and leaves headers, types and bad rows
// to package csv. Journals hold positions in that CSV text, so the conversion must not change between
// releases.
//
// A sheet takes two passes, because its columns and merged ranges are known only at its end. The
// first, in sheet.go, has three goroutines: one decompresses the XML, one scans it, and one turns the
// cells into fields and logs them. The second, in lines.go, writes the log as lines. The file, the log
// and the text move to temporary files when they are large. The shared strings stay in memory.
//
// Only the chosen sheet, the shared strings, the styles and the list of sheets are decompressed. If
// the job names no sheet, the others are read up to their first value. For January and February 1900,
// where Excel and LibreOffice show different days for one cell, the reader follows Excel. results.go
// decides which saved formula results can be trusted.
//
// Options can also be given under csv, which takes precedence. In a range that is merged across a row,
// only the first column has the value. Without a header, empty columns stay, so that column3 is C.
//
// Neither half uses excelize. Its reader ignores checksum errors, and its stream writer takes 1.7 times
// as long as a whole export of 100,000 mixed rows does.
//
// The writer, which starts in write.go, streams a workbook of one sheet. Each column is as wide as
// its name and its first rows need, from 12 to 60 characters.
package xlsx

import (
	"errors"
	"slices"

	"golang.org/x/text/transform"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/format/csv"
	"github.com/clinkctl/clinkctl/internal/text/textinput"
	"github.com/clinkctl/clinkctl/setting"
)

// Kind is the format's entry in the list of formats.
func Kind() format.Kind {
	cache := &textinput.Cache{}
	return format.Kind{Name: textinput.Workbook, Exts: []string{"xlsx", "xlsm"},
		Read: func(o *format.Options) format.Format { return read(o, cache) }}
}

// csvReader is the part of csv.Format that file sources use.
type csvReader interface {
	format.Text
	format.Parsed
	format.Inferrer
	format.Untyped
	textinput.Detector
	Below(head []byte, looseQuotes bool) format.Text
	FooterLines() int
	LineEnds() transform.Transformer
}

// sheetFormat is a textinput.Converter and a format.Writer.
type sheetFormat struct {
	csvReader
	cache      *textinput.Cache // by content and options, since a run opens its source several times
	sheet      string
	merged     string // the option, or "" if it is not given
	positional bool   // the sheet has no header, so empty columns count
	output     output
}

func (sheetFormat) Name() string { return textinput.Workbook }
func (sheetFormat) Ext() string  { return textinput.Workbook }

// sharedOptions are the CSV options that apply to sheets.
var sharedOptions = []string{"header", "skip", "skip_after_header", "skip_footer", "repeated_headers", "null", "trim", "case",
	"missing", "extra", "short_rows", "long_rows", "nul", "binary"}

func read(o *format.Options, cache *textinput.Cache) format.Format {
	sheet := o.String("sheet", "name of the sheet; defaults to the only visible sheet with data in a source, and to Sheet1 in a destination", "")
	merged := o.Said("merged", "repeat (the default) gives a merged cell's value to each of its rows; first leaves the others NULL", mergedRepeat, mergedFirst)
	// Setting the dialect keeps detection from guessing it.
	options := map[string]any{"delimiter": ",", "quote": "none", "escape": `\`, "decimal": ".", "dump": "none", "compression": "none",
		"blank_lines": "skip", "empty_rows": "skip", "trailing_delimiter": false, textinput.MixedLineEnds: false}
	for _, k := range csv.Kind().Options() {
		if !slices.Contains(sharedOptions, k.Path) {
			continue
		}
		k.Help = "as for csv"
		value := o.Take(k)
		if o.Given(k.Path) {
			options[k.Path] = value
		}
	}
	text, err := csv.New(options)
	if invalid, ok := errors.AsType[*setting.OptionError](err); ok {
		o.Refuse(invalid.Name, invalid.Err.Error())
	}
	header := options["header"]
	positional := header != nil && header != true && header != "true"
	return sheetFormat{csvReader: text.Cells(), cache: cache, sheet: sheet, merged: merged, positional: positional, output: readOutput(o, options)}
}
