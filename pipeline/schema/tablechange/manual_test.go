package tablechange

import (
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "regenerate the table in docs/guides/schema-changes.md")

// describe returns the manual's words for the verdict on an input.
func describe(in Input) string {
	v := Plan(in)
	if v.Action == Refuse {
		return "Exit 64"
	}
	var words []string
	if v.Action == Copy {
		in.Job.Copies = true
		v, words = Plan(in), []string{"copied"}
	}
	widens := len(v.Before.Widen) > 0 || v.Widths["n"] == Widens
	converts := slices.ContainsFunc(v.After.Convert, func(name string) bool { return v.Types[name].To != "" })
	for _, effect := range []struct {
		applies bool
		word    string
	}{
		{len(v.Add) > 0, "added"},
		{len(v.Fill) > 0, "filled"},
		{len(v.After.Drop) > 0, "dropped"},
		{len(v.Former) > len(v.After.Drop), "kept"},
		{converts, "converted"},
		{widens && !converts, "widened"},
		{len(v.Misfits)+len(v.Blocked) > 0 && !widens, "checked"},
		{v.After.AddKey != nil, "rekeyed"},
		{len(v.Relax) > 0 || slices.Contains(v.Before.Relax, "n"), "made nullable"},
	} {
		if effect.applies {
			words = append(words, effect.word)
		}
	}
	if words == nil {
		return "No change"
	}
	text := strings.Join(words, ", ")
	return strings.ToUpper(text[:1]) + text[1:]
}

// rowsOf returns the manual's rows for a change. Loads with the same outcomes share one.
func rowsOf(c change) (rows string) {
	var outcomes []string
	names := map[string][]string{}
	for _, l := range loads {
		var cells []string
		for _, policy := range policies {
			cells = append(cells, describe(inputFor(policy, l, c)))
		}
		outcome := strings.Join(cells, " | ")
		if names[outcome] == nil {
			outcomes = append(outcomes, outcome)
		}
		names[outcome] = append(names[outcome], l.name)
	}
	title := c.name
	for _, outcome := range outcomes {
		tables := strings.Join(names[outcome], ", ")
		if len(outcomes) == 1 {
			tables = "Any"
		}
		rows += fmt.Sprintf("| %s | %s | %s |\n", title, tables, outcome)
		title = ""
	}
	return rows
}

func TestPlanIsTheManual(t *testing.T) {
	const page, header = "../../../docs/guides/schema-changes.md", "| Change at the source | Table | `fail` | `add` | `evolve` | `follow` |\n"
	table := header + "|---|---|---|---|---|---|\n"
	for _, c := range changes {
		table += rowsOf(c)
	}
	text, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	before, rest, found := strings.Cut(string(text), header)
	_, after, _ := strings.Cut(rest, "\n\n")
	switch want := before + table + "\n" + after; {
	case !found:
		t.Errorf("%s has no table with the header %s", page, header)
	case *update:
		if err := os.WriteFile(page, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	case string(text) != want:
		t.Errorf("%s is out of date; run go test ./pipeline/schema/tablechange -update", page)
	}
}
