package xlsx

import (
	"fmt"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
)

// style is the index of a cell format. All written workbooks have the same ones, so that a part fits
// into any of them.
type style int

const (
	generalStyle style = iota
	headerStyle
	textStyle // keeps a value text even if someone edits its cell

	// These have the number formats of temporalFormats.
	dateStyle
	clockStyle
	clockMillisStyle
	timestampStyle
	timestampMillisStyle
	utcStyle
	utcMillisStyle

	// integerStyle is followed by a style for each number of decimal places up to maxPlaces.
	integerStyle
)

var temporalFormats = [integerStyle - dateStyle]string{
	"yyyy-mm-dd",
	"hh:mm:ss",
	"hh:mm:ss.000",
	"yyyy-mm-dd hh:mm:ss",
	"yyyy-mm-dd hh:mm:ss.000",
	`yyyy-mm-dd hh:mm:ss" UTC"`,
	`yyyy-mm-dd hh:mm:ss.000" UTC"`,
}

const (
	maxPlaces = 30 // in one of Excel's number formats

	textFormatID        = 49 // built in
	firstCustomFormatID = 164
)

// decimalStyle returns the style that shows a number of decimal places.
func decimalStyle(places int) style {
	if places > maxPlaces {
		return generalStyle
	}
	return integerStyle + style(places)
}

// timeStyle returns the style for a value of the kind Time, Timestamp or TimestampTZ.
func timeStyle(kind columnar.Kind, hasMillis bool) style {
	seconds, millis := clockStyle, clockMillisStyle
	switch kind {
	case columnar.Timestamp:
		seconds, millis = timestampStyle, timestampMillisStyle
	case columnar.TimestampTZ:
		seconds, millis = utcStyle, utcMillisStyle
	}

	if hasMillis {
		return millis
	}
	return seconds
}

// width returns about how many characters one of the temporal styles shows.
func (s style) width() int { return len(temporalFormats[s-dateStyle]) }

// styleSheet returns the XML that defines the styles.
func styleSheet() string {
	codes := append(temporalFormats[:], "0")
	for places := 1; places <= maxPlaces; places++ {
		codes = append(codes, "0."+strings.Repeat("0", places))
	}

	var xml strings.Builder
	xml.WriteString(xmlDeclaration + `<styleSheet xmlns="` + mainNamespace + `">`)

	fmt.Fprintf(&xml, `<numFmts count="%d">`, len(codes))
	for i, code := range codes {
		fmt.Fprintf(&xml, `<numFmt numFmtId="%d" formatCode="%s"/>`, firstCustomFormatID+i, appendEscaped(nil, []byte(code)))
	}
	xml.WriteString(`</numFmts>`)

	// Excel requires the two fills, the border and the base style, even though no cell differs in them.
	const font = `<sz val="11"/><name val="Calibri"/><family val="2"/>`
	xml.WriteString(`<fonts count="2"><font>` + font + `</font><font><b/>` + font + `</font></fonts>` +
		`<fills count="2"><fill><patternFill patternType="none"/></fill><fill><patternFill patternType="gray125"/></fill></fills>` +
		`<borders count="1"><border><left/><right/><top/><bottom/><diagonal/></border></borders>` +
		`<cellStyleXfs count="1"><xf numFmtId="0" fontId="0" fillId="0" borderId="0"/></cellStyleXfs>`)

	const cellFormat = `<xf numFmtId="%d" fontId="%d" fillId="0" borderId="0" xfId="0" applyNumberFormat="1" applyFont="1"/>`
	const regular, bold = 0, 1
	fmt.Fprintf(&xml, `<cellXfs count="%d">`, int(dateStyle)+len(codes))
	fmt.Fprintf(&xml, cellFormat, 0, regular)            // generalStyle
	fmt.Fprintf(&xml, cellFormat, textFormatID, bold)    // headerStyle
	fmt.Fprintf(&xml, cellFormat, textFormatID, regular) // textStyle
	for i := range codes {
		fmt.Fprintf(&xml, cellFormat, firstCustomFormatID+i, regular)
	}
	xml.WriteString(`</cellXfs>`)

	xml.WriteString(`<cellStyles count="1"><cellStyle name="Normal" xfId="0" builtinId="0"/></cellStyles></styleSheet>`)
	return xml.String()
}
