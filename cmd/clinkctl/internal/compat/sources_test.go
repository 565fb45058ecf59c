//go:build linux

package compat

// These fixtures hold positions in the sources that the fourth release began to read.

import (
	"archive/zip"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"testing"
)

// writeWorkbook writes a sheet with the IDs 1 to 8, and each kind of cell that has its own spelling
// in the converted text.
func (w *workspace) writeWorkbook(name string) {
	const (
		main      = ` xmlns="http://schemas.openxmlformats.org/spreadsheetml/2006/main"`
		types     = "http://schemas.openxmlformats.org/officeDocument/2006/relationships"
		relations = `<Relationships xmlns="http://schemas.openxmlformats.org/package/2006/relationships">`
		row       = `<row><c><v>%[1]d</v></c><c t="s"><v>%[2]d</v></c><c s="1"><v>4600%[1]d</v></c>` +
			`<c><f>%[1]d+0.5</f><v>%[1]d.5</v></c><c t="b"><v>%[2]d</v></c></row>`
	)
	rows := "<row>"
	for _, title := range []string{"id", "note", "day", "amount", "paid"} {
		rows += `<c t="inlineStr"><is><t>` + title + "</t></is></c>"
	}
	rows += "</row><row/>"
	for id := 1; id <= 8; id++ {
		rows += fmt.Sprintf(row, id, id%2)
	}
	parts := map[string]string{
		"_rels/.rels": relations + `<Relationship Type="` + types + `/officeDocument" Target="xl/workbook.xml"/></Relationships>`,
		"xl/_rels/workbook.xml.rels": relations + `<Relationship Id="a" Type="` + types + `/worksheet" Target="worksheets/sheet1.xml"/>` +
			`<Relationship Id="b" Type="` + types + `/sharedStrings" Target="sharedStrings.xml"/>` +
			`<Relationship Id="c" Type="` + types + `/styles" Target="styles.xml"/></Relationships>`,
		"xl/workbook.xml":          `<workbook` + main + ` xmlns:r="` + types + `"><sheets><sheet name="Orders" r:id="a"/></sheets></workbook>`,
		"xl/styles.xml":            `<styleSheet` + main + `><cellXfs><xf/><xf numFmtId="14"/></cellXfs></styleSheet>`,
		"xl/sharedStrings.xml":     `<sst` + main + `><si><t>a,b</t></si><si><t>1.10</t></si></sst>`,
		"xl/worksheets/sheet1.xml": `<worksheet` + main + `><sheetData>` + rows + `</sheetData></worksheet>`,
	}
	var file strings.Builder
	archive := zip.NewWriter(&file)
	for _, name := range slices.Sorted(maps.Keys(parts)) {
		part, err := archive.CreateHeader(&zip.FileHeader{Name: name})
		check(w.t, err)
		_, err = io.WriteString(part, parts[name])
		check(w.t, err)
	}
	check(w.t, archive.Close())
	w.write(name, file.String())
}

// The release published two checkpoints of the IDs 1 to 8. Its journals say where the others start,
// which for a workbook is an offset in the converted text.
func TestPositionsInDocuments(t *testing.T) {
	eachRelease(t, fourth, func(t *testing.T, release string) {
		ways := map[string]string{"resume": "resume", "lost state": retryWithLostState + oldSpelling}
		for _, name := range []string{"workbook-chain", "json-chain"} {
			finishing(t, release, name, ways, func(w *workspace, finish string) {
				before := w.visible()
				w.ok(finish)
				w.requireIDs(1, 8)
				w.requireKept(before)
				w.ok("verify orders.yaml --source --state absent")
			})
		}
	})
}

// A workbook's lost files are rebuilt from the ranges of its text that the release journaled.
func TestWorkbookIsRebuilt(t *testing.T) {
	eachRelease(t, fourth, func(t *testing.T, release string) {
		w := restore(t, release, "workbook-half-published")
		w.remove("out/.clinkctl/*/sub*")
		w.ok("resume --rebuild")
		w.ok("run --from out/*.parquet --select id --to rows.csv --name read-back")
		if got := w.read("rows.csv"); got != ids(1, 8) {
			t.Errorf("exported rows:\n%s", got)
		}
	})
}
