package xlsx

import (
	"encoding/xml"
	"fmt"
	"io"
	"math/rand/v2"
	"strings"
	"testing"

	"golang.org/x/net/html/charset"
)

// scanned lists the tokens of a document, and the error that ends them.
func scanned(document string, bufferBytes int) string {
	var list strings.Builder
	s := newScanner(strings.NewReader(document), bufferBytes)
	for {
		t, err := s.scan()
		switch {
		case err != nil:
			return list.String() + err.Error()
		case t == startToken:
			fmt.Fprintf(&list, "start %q\n", s.name)
			for _, a := range s.attributes {
				fmt.Fprintf(&list, "%q=%q\n", a.name, a.value)
			}
		case t == endToken:
			list.WriteString("end\n")
		case t == textToken:
			fmt.Fprintf(&list, "text %q\n", s.text)
		}
	}
}

// decoded is like scanned, but uses only encoding/xml.
func decoded(document string) string {
	var list strings.Builder
	d := xml.NewDecoder(strings.NewReader(document))
	d.CharsetReader = charset.NewReaderLabel
	for {
		t, err := d.Token()
		if err != nil {
			return list.String() + err.Error()
		}

		switch t := t.(type) {
		case xml.StartElement:
			fmt.Fprintf(&list, "start %q\n", t.Name.Local)
			for _, a := range t.Attr {
				fmt.Fprintf(&list, "%q=%q\n", a.Name.Local, a.Value)
			}
		case xml.EndElement:
			list.WriteString("end\n")
		case xml.CharData:
			fmt.Fprintf(&list, "text %q\n", []byte(t))
		}
	}
}

func assertScansLikeLibrary(t *testing.T, document string) {
	t.Helper()
	want := decoded(document)
	for _, bufferBytes := range []int{1, 13, searchBytes} {
		if got := scanned(document, bufferBytes); got != want {
			t.Fatalf("%q with a buffer of %d bytes: got\n%s\nwant\n%s", document, bufferBytes, got, want)
		}
	}
}

var documents = []string{
	`<?xml version="1.0" encoding="UTF-8"?>` + "\r\n" + `<row r="1"><c r="A1" t='s'><v>0</v></c><c s="" /></row>`,
	"\uFEFF<x:row xmlns:x='u'>\n\t<x:c x:r = \"A1\"\n/><x:t xml:space=\"preserve\"> a\r\nb\rc </x:t ></x:row>\n",
	`<t a="&lt;'é]>">&amp;&lt;&gt;&quot;&apos;&#233;&#xE9;&#xD800;&#13;` + "é😀\uFFFD]] ></t>",
	`<!DOCTYPE t [<!ENTITY e "v">]><t><![CDATA[</t>&]]><!-- <c> --><?p <c>?><é/></t>`,
	`<?xml version="1.0" encoding="windows-1252"?><t a="` + "\xe9\">\x80\n</t>",
}

func TestScannerAgreesWithLibrary(t *testing.T) {
	insertions := []string{"<", ">", "/", "</", "/>", ":", "=", " ", `"`, "'", "&", ";", "#", "x", "1", "-", "]]>", "\n", "\r", "\x00",
		"\xff", "é", "\uFFFE", "&#0;", "&#x110000;", "&#xFFFF;", "&e;", "<a>", "</a>", "<a/>", "</x:t>"}
	random := rand.New(rand.NewPCG(1, 0))

	for _, document := range documents {
		if !strings.HasSuffix(decoded(document), "\n"+io.EOF.Error()) {
			t.Errorf("%q is not well-formed", document)
		}
		for end := range len(document) + 1 {
			assertScansLikeLibrary(t, document[:end])
		}

		for range 2000 {
			changed := document
			for range 1 + random.IntN(2) {
				from := random.IntN(len(changed))
				to := min(from+random.IntN(3), len(changed))
				changed = changed[:from] + insertions[random.IntN(len(insertions))] + changed[to:]
			}
			assertScansLikeLibrary(t, changed)
		}
	}
}

func FuzzScanner(f *testing.F) {
	for _, document := range documents {
		f.Add(document)
	}
	f.Fuzz(assertScansLikeLibrary)
}
