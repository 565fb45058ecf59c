package postgres

import (
	"math"
	"testing"

	"github.com/clinkctl/clinkctl/pipeline/source/internal/capturetest"
)

func TestEnumLabels(t *testing.T) {
	cases := []windowCase{
		{"new labels", func(s *script) {
			s.label(2, "paid")
			s.insert("1", "paid")
			s.label(3, "sent")
		}, "insert 1|paid"},
		{"new label that is renamed before it is used", func(s *script) {
			s.label(2, "payed")
			s.label(2, "paid")
			s.insert("1", "paid")
		}, "insert 1|paid"},
		{"renamed", func(s *script) { s.label(1, "active") }, "copy: a value of the enum of column state was renamed"},
		{"renamed and back", func(s *script) {
			s.label(1, "active")
			s.label(1, "open")
		}, "copy: a type inside column state was altered"},
		{"added, used and renamed", func(s *script) {
			s.label(2, "payed")
			s.insert("1", "payed")
			s.label(2, "paid")
		}, `copy: "payed" of column state`},
		{"text that has passed to another label", func(s *script) {
			s.label(2, "paid")
			s.insert("1", "paid")
			s.label(2, "prepaid")
			s.label(3, "paid")
		}, `copy: "paid" of column state`},
		{"position of an earlier release", func(s *script) {
			s.stored.Tables["t"].Columns[1].Digest = ""
			s.insert("1", "open")
		}, "insert 1|open"},
	}

	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			s := newScript(t, "id", "state")
			s.xid = math.MaxUint32 - 3
			s.label(0, "new")
			s.label(1, "open")
			s.alter("state").Type = scriptedEnum
			s.run()

			c.steps(s)
			capturetest.Expect(t, s.run(), c.want)
			capturetest.Expect(t, s.run(), "")
		})
	}
}

func TestLabelsInsideOtherTypes(t *testing.T) {
	const enum, array, domain, pair, pairs, span, spans = 20001, 20002, 20003, 20004, 20005, 20006, 20007
	var labels []enumLabel
	for _, text := range []string{"a", "", "NULL", `x "y", \(z)`, "{b}"} {
		labels = append(labels, enumLabel{Text: text, Settled: true})
	}
	types := userTypes{
		enum:   {OID: enum, Kind: enumKind, Labels: labels},
		array:  {OID: array, Kind: arrayKind, Element: enum},
		domain: {OID: domain, Kind: domainKind, Element: array},
		pair:   {OID: pair, Kind: compositeKind, Attributes: []uint32{25, enum}},
		pairs:  {OID: pairs, Kind: arrayKind, Element: pair},
		span:   {OID: span, Kind: rangeKind, Element: enum},
		spans:  {OID: spans, Kind: multirangeKind, Element: enum},
	}

	cases := []struct {
		oid        uint32
		text, want string
	}{
		{array, `{}`, ""},
		{array, `{a,NULL,"","NULL","x \"y\", \\(z)","{b}"}`, ""},
		{array, `[0:1][1:1]={{a},{old}}`, "old"},
		{domain, `{a,"old one"}`, "old one"},
		{pair, `("old,old",)`, ""},
		{pair, `(,"x ""y"", \\(z)")`, ""},
		{pair, `(a,old)`, "old"},
		{pairs, `{"(old,{b})","(\"\",\"\")",NULL}`, ""},
		{pairs, `{"(a,a)","(a,\"old one\")"}`, "old one"},
		{span, `empty`, ""},
		{span, `[a,)`, ""},
		{span, `(,old]`, "old"},
		{spans, `{[a,{b}),[{b},)}`, ""},
		{spans, `{[a,a],[a,old)}`, "old"},
	}
	for _, c := range cases {
		if label, isStale := types.labelCheck(c.oid)([]byte(c.text), 1); label != c.want || isStale != (c.want != "") {
			t.Errorf("%s: got %q, %v, want %q", c.text, label, isStale, c.want)
		}
	}
}
