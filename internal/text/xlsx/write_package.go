package xlsx

import (
	"fmt"

	"github.com/clinkctl/clinkctl/columnar"
)

const (
	xmlDeclaration     = `<?xml version="1.0" encoding="UTF-8" standalone="yes"?>` + "\n"
	mainNamespace      = "http://schemas.openxmlformats.org/spreadsheetml/2006/main"
	relationshipTypes  = "http://schemas.openxmlformats.org/officeDocument/2006/relationships"
	contentTypePrefix  = "application/vnd.openxmlformats-officedocument.spreadsheetml."
	relationshipsStart = xmlDeclaration + `<Relationships xmlns="http://schemas.openxmlformats.org/package/2006/relationships">`

	sheetPart = "xl/worksheets/sheet1.xml"
	sheetEnd  = `</sheetData></worksheet>`
)

// Widths of columns, in characters.
const (
	// minColumnWidth leaves room for larger numbers than those of the first rows. Excel shows a number
	// that does not fit as ####.
	minColumnWidth = 12
	maxColumnWidth = 60
	columnPadding  = 3
)

// entry is a file in a workbook's archive.
type entry struct{ name, xml string }

// fixedEntries returns the entries that do not depend on the rows.
func fixedEntries(sheetName string) []entry {
	return []entry{
		{"[Content_Types].xml", xmlDeclaration + `<Types xmlns="http://schemas.openxmlformats.org/package/2006/content-types">` +
			`<Default Extension="rels" ContentType="application/vnd.openxmlformats-package.relationships+xml"/>` +
			`<Default Extension="xml" ContentType="application/xml"/>` +
			`<Override PartName="/xl/workbook.xml" ContentType="` + contentTypePrefix + `sheet.main+xml"/>` +
			`<Override PartName="/` + sheetPart + `" ContentType="` + contentTypePrefix + `worksheet+xml"/>` +
			`<Override PartName="/` + stylesPart + `" ContentType="` + contentTypePrefix + `styles+xml"/></Types>`},
		{"_rels/.rels", relationshipsStart +
			`<Relationship Id="rId1" Type="` + relationshipTypes + `/officeDocument" Target="xl/workbook.xml"/></Relationships>`},
		{"xl/workbook.xml", xmlDeclaration + `<workbook xmlns="` + mainNamespace + `" xmlns:r="` + relationshipTypes + `">` +
			`<bookViews><workbookView/></bookViews>` +
			`<sheets><sheet name="` + string(appendEscaped(nil, []byte(sheetName))) + `" sheetId="1" r:id="rId1"/></sheets></workbook>`},
		{"xl/_rels/workbook.xml.rels", relationshipsStart +
			`<Relationship Id="rId1" Type="` + relationshipTypes + `/worksheet" Target="worksheets/sheet1.xml"/>` +
			`<Relationship Id="rId2" Type="` + relationshipTypes + `/styles" Target="styles.xml"/></Relationships>`},
		{stylesPart, styleSheet()},
	}
}

// sheetStart returns the sheet's XML up to its first row. widths are those of each column's values.
func (e *encoder) sheetStart(widths []int) []byte {
	xml := []byte(xmlDeclaration + `<worksheet xmlns="` + mainNamespace + `"><sheetViews><sheetView tabSelected="1" workbookViewId="0">`)
	if e.header != nil {
		xml = append(xml, `<pane ySplit="1" topLeftCell="A2" activePane="bottomLeft" state="frozen"/><selection pane="bottomLeft"/>`...)
	}
	xml = append(xml, `</sheetView></sheetViews>`...)

	if len(widths) > 0 { // an empty list is invalid
		xml = append(xml, `<cols>`...)
		for c, values := range widths {
			xml = fmt.Appendf(xml, `<col min="%d" max="%[1]d" width="%d" customWidth="1"/>`, c+1, e.columnWidth(c, values))
		}
		xml = append(xml, `</cols>`...)
	}

	return append(xml, `<sheetData>`...)
}

// columnWidth returns the width of column c, whose first values have the given width.
func (e *encoder) columnWidth(c, values int) int {
	widest := values
	if e.header != nil {
		widest = max(widest, e.header.widths[c])
	}

	// A date needs its room even if the first rows have only NULL.
	switch kind := e.columns[c].Type.Kind; {
	case kind == columnar.Date:
		widest = max(widest, dateStyle.width())
	case kind.Temporal():
		widest = max(widest, timeStyle(kind.Micros(), true).width())
	}

	return min(max(widest+columnPadding, minColumnWidth), maxColumnWidth)
}
