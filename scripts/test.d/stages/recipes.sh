# shellcheck shell=bash
# The scripts in configs/sources and configs/loaders.

recipes_e2e=./cmd/clinkctl/internal/e2e/recipes

default:recipes() {
  need curl
  use_python scripts/judges/requirements.txt
  integration $recipes_e2e
}

use_recipe_libraries() { use_python scripts/judges/requirements.txt scripts/test.d/{adbc,recipes}-requirements.txt; }

long:source-recipes() {
  use_recipe_libraries
  serve_postgres
  serve mongodb
  integration_long -run '^Test(ADBC|MongoDB|History)' $recipes_e2e -kills "${kills:-50}"
}

long:loader-recipes() {
  use_recipe_libraries
  integration_long -skip '^Test(ADBC|MongoDB|History|HTTP)' $recipes_e2e -kills "${kills:-50}"
}
