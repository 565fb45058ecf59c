//go:build integration && long

package xlsx_test

import "testing"

func TestLibreOffice(t *testing.T) { runScripts(t, "testdata/libreoffice") }
