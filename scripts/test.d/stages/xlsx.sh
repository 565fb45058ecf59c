# shellcheck shell=bash

default:xlsx() {
  use_python scripts/test.d/xlsx-requirements.txt
  integration ./cmd/clinkctl/internal/e2e/xlsx
}

long:libreoffice() {
  need soffice libreoffice-calc-nogui
  use_python scripts/test.d/xlsx-requirements.txt
  integration_long -run LibreOffice ./cmd/clinkctl/internal/e2e/xlsx
}
